import shutil
import subprocess
from dataclasses import replace

import pytest

from pvvae.report.tables.formats import PREAMBLE, latex_escaped, latex_table
from pvvae.report.tables.grid import Grid


def test_a_table_of_booktabs(grid: Grid) -> None:
    assert latex_table(grid).splitlines() == [
        r"% \usepackage{adjustbox,booktabs,xcolor}",
        r"\begin{table*}",
        r"\centering",
        r"\caption{50\% of it}",
        r"\begin{adjustbox}{max width=\textwidth}",
        r"\begin{tabular}{lrr}",
        r"\toprule",
        r" & \multicolumn{2}{c}{17$\times$256$\times$256} \\",
        r"\cmidrule(lr){2-3}",
        r"Method & rFVD $\downarrow$ & PSNR (dB) $\uparrow$ \\",
        r"\midrule",
        r"a\_b & \underline{4.00}\textsuperscript{a} & "
        r"\underline{30.0} {\scriptsize $\pm$ 0.5} \\",
        r"c & \textbf{3.50} & \textbf{31.0} {\scriptsize $\pm$ 0.5} \\",
        r"$<$d$>$ & -- & -- \\",
        r"\midrule",
        r"\multicolumn{3}{l}{\textcolor{gray}{Table 2}} \\",
        r"\textcolor{gray}{paper} & \textcolor{gray}{1.00} & "
        r"\textcolor{gray}{40.0 {\scriptsize $\pm$ 0.5}} \\",
        r"\bottomrule",
        r"\end{tabular}",
        r"\end{adjustbox}",
        r"\par\smallskip\raggedright\footnotesize \textsuperscript{a} 16 clips \& few",
        r"\end{table*}",
    ]


@pytest.mark.parametrize(
    ("text", "written"),
    [
        ("100% & #1_a", r"100\% \& \#1\_a"),
        ("{$x^2~}", r"\{\$x\textasciicircum{}2\textasciitilde{}\}"),
        ("a\\b", r"a\textbackslash{}b"),
        ("[1, 2]", "{[}1, 2{]}"),
        ("* a\n\nb", "{*} a b"),
    ],
)
def test_no_letter_of_a_text_is_a_command(text: str, written: str) -> None:
    assert latex_escaped(text) == written


@pytest.mark.skipif(not shutil.which("pdflatex"), reason="needs TeX Live")
def test_a_table_compiles_with_its_texts_whole(grid: Grid, tmp_path) -> None:
    names = ("* starred", "[1] & ~^#_$%{}\\", "two\n\nparagraphs")
    lines = [
        replace(line, entries=(replace(line.entries[0], text=name), *line.entries[1:]))
        for line, name in zip(grid.lines[:3], reversed(names), strict=True)
    ]
    table = latex_table(replace(grid, lines=tuple(lines), title=names[2], remarks=names))
    head = rf"\documentclass{{article}}{PREAMBLE.removeprefix('% ')}\showoutput"
    (tmp_path / "a.tex").write_text(f"{head}\n\\begin{{document}}\n{table}\\end{{document}}")
    command = ["pdflatex", "-halt-on-error", "-no-shell-escape", "-draftmode", "a.tex"]
    done = subprocess.run(command, cwd=tmp_path, input=b"", capture_output=True, check=False)
    assert done.returncode == 0, done.stdout[-1000:]
    assert (tmp_path / "a.log").read_bytes().count(b" *\n") == 2  # in the row and in the remark
