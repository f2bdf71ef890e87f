"""Every kind of page in headless Chromium, which ``make browser`` brings.

Where the environment variable PVVAE_SCREENSHOTS names a folder, whole pages are saved there as
pictures, to be looked at.
"""

import os
import shutil
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from pvvae.files import write_array
from pvvae.report.runs.live import serve
from pvvae.report.runs.page import build_report
from tests.pvvae.lab.analyses import COMMANDS, write_analysis, write_subjects

pytestmark = pytest.mark.browser

WIDTHS = (390, 768, 1440)
"""Pixels of a phone, a tablet and a screen."""
SHOWN = """() => [...document.querySelectorAll(".screen .film.large")].map(
    film => Math.round(parseFloat(getComputedStyle(film).backgroundPositionY) * 16 / 100))"""
"""Which of 17 frames every clip shows."""
WHOLE = (
    ".player { content-visibility: visible !important } #controls { position: static !important }"
)
"""Style with which a picture of a whole page has all clips, and the bar over none."""
Open = Callable[..., Any]


@pytest.fixture(scope="module")
def browser() -> Iterator[Any]:
    from playwright.sync_api import sync_playwright

    program = shutil.which("chromium") or shutil.which("google-chrome")
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, args=["--no-sandbox"])
        yield browser
        browser.close()


@pytest.fixture
def show(browser: Any) -> Iterator[Open]:
    """Open an address; what the console says, and what a page asks the network for, is a fault."""
    said: list[str] = []
    contexts = []

    def show(address: str, *, width: int = 1440, colours: str = "light") -> Any:
        context = browser.new_context(
            viewport={"width": width, "height": 900},
            color_scheme=colours,
            reduced_motion="reduce",  # nothing moves unless a test moves it
        )
        contexts.append(context)
        page = context.new_page()
        page.set_default_timeout(200_000)  # a machine may have other things to do
        page.on("console", lambda message: said.append(message.text))
        page.on("pageerror", lambda error: said.append(str(error)))
        page.on("requestfailed", lambda request: said.append(request.url[:80]))
        page.goto(address)
        return page

    yield show
    faults = list(said)  # closing a page aborts its pending requests, which is no fault
    for context in contexts:
        context.close()
    assert faults == []


@pytest.fixture(scope="module")
def report(runs: Path, tmp_path_factory: pytest.TempPathFactory) -> str:
    return build_report(runs, tmp_path_factory.mktemp("report")).as_uri()


@pytest.fixture(scope="module")
def subjects(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    return write_subjects(tmp_path_factory.mktemp("subjects"))


@pytest.fixture(scope="module", params=COMMANDS)
def analysis(
    request: pytest.FixtureRequest,
    subjects: dict[str, Path],
    tmp_path_factory: pytest.TempPathFactory,
) -> str:
    out = tmp_path_factory.mktemp("analyses") / request.param
    return write_analysis(request.param, subjects, out).as_uri()


@pytest.mark.parametrize("width", WIDTHS)
def test_a_page_of_an_analysis_is_as_wide_as_its_window(
    width: int, analysis: str, show: Open
) -> None:
    page = show(analysis, width=width)
    assert page.evaluate("document.documentElement.scrollWidth") == width
    assert page.locator("main section h2").count() >= 2


@pytest.fixture(scope="module")
def own(make_run: Callable[..., None], tmp_path_factory: pytest.TempPathFactory) -> str:
    """The page of one VAE whose clips have 256 x 256 pixels, as people's own videos have."""
    runs = tmp_path_factory.mktemp("own")
    make_run(runs / "own/box", "predictive")
    for name in ("original", "reconstruction", "prediction"):
        clip = np.arange(256, dtype=np.uint8)[None, :, None, None].repeat(256, 2)
        write_array(runs / f"own/box/clips/000000_{name}.npy", clip.repeat(17, 0).repeat(3, 3))
    return build_report(runs, tmp_path_factory.mktemp("page")).as_uri()


@pytest.mark.parametrize("colours", ["light", "dark"])
@pytest.mark.parametrize("width", WIDTHS)
@pytest.mark.parametrize("which", ["report", "own"])
def test_a_page_is_as_wide_as_its_window(
    which: str, width: int, colours: str, request: pytest.FixtureRequest, show: Open
) -> None:
    page = show(request.getfixturevalue(which), width=width, colours=colours)
    if folder := os.environ.get("PVVAE_SCREENSHOTS"):
        page.add_style_tag(content=WHOLE)
        page.screenshot(path=Path(folder) / f"{which}-{width}-{colours}.png", full_page=True)
    assert page.evaluate("document.documentElement.scrollWidth") == width
    ground = page.evaluate("getComputedStyle(document.body).backgroundColor")
    assert ground == {"light": "rgb(251, 251, 250)", "dark": "rgb(20, 22, 26)"}[colours]


def test_one_slider_moves_all_clips(report: str, show: Open) -> None:
    page = show(report)
    page.focus("#frame")
    for _ in range(9):
        page.keyboard.press("ArrowRight")
    assert set(page.evaluate(SHOWN)) == {9}
    assert page.inner_text("#where") == "frame 10 of 17, predicted"


def test_results_give_way_to_differences_and_to_the_input(report: str, show: Open) -> None:
    page = show(report)
    result = page.locator(".screen").nth(1)
    layers = {"plain": (False, False), "apart": (False, True), "wipe": (True, False)}
    for view, seen in layers.items():
        page.select_option("#view", view)
        assert tuple(result.locator(name).is_visible() for name in (".input", ".apart")) == seen
    result.locator(".large").hover(position={"x": 1, "y": 20})
    assert int(page.input_value("#wipe")) < 5


def test_real_sizes_are_shown_at_once_where_they_fit_beside(
    report: str, own: str, show: Open
) -> None:
    for address, beside in ((report, True), (own, False)):
        page = show(address)
        real = page.locator(".real").first
        assert (page.is_checked("#real"), real.is_visible()) == (beside, beside)
        page.set_checked("#real", not beside)
        assert real.is_visible() is not beside
    assert real.bounding_box()["width"] == 256


def test_a_page_without_clips_to_compare_offers_no_real_size(
    make_run: Callable[..., None], tmp_path: Path, show: Open
) -> None:
    make_run(tmp_path / "runs/cnn/samples", "generate")
    page = show(build_report(tmp_path / "runs", tmp_path).as_uri())
    assert page.is_visible("#play") and not page.is_visible("#real")


def test_runs_can_be_picked_by_name_and_sorted_by_a_value(report: str, show: Open) -> None:
    page = show(report)
    heads = "#comparison table thead .name"
    assert page.locator(heads).all_inner_texts() == ["cnn", "vit"]
    page.locator("#comparison .sort").first.click()
    page.locator("#comparison .sort").first.click()
    assert page.locator(heads).all_inner_texts() == ["vit", "cnn"]
    page.fill("#filter", "vit")
    assert set(page.locator(".name:visible").all_inner_texts()) >= {"vit"}
    assert not page.locator('.screen[data-run="cnn"]').first.is_visible()


def test_a_plot_says_its_values_to_mouse_and_keyboard(report: str, show: Open) -> None:
    page = show(report)
    plot = page.locator("svg[data-values]").first
    plot.focus()
    assert page.locator("#tip").inner_text().splitlines() == ["17", "cnn 20.8", "vit 16.8"]
    page.keyboard.press("ArrowLeft")
    assert page.locator("#tip").inner_text().startswith("16\n")
    plot.hover(position={"x": 40, "y": 40})
    assert page.locator("#tip").inner_text().startswith("1\n")


@pytest.fixture
def live(runs: Path, tmp_path: Path) -> Iterator[tuple[str, Path]]:
    """Address of the live page on a folder that has one network's runs, and that folder."""
    shutil.copytree(runs / "cnn", tmp_path / "runs/cnn")
    with serve(tmp_path / "runs", every=0.2) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        yield f"http://localhost:{server.server_port}{server.root}", tmp_path / "runs"
        server.shutdown()
        thread.join()


def test_the_live_page_shows_a_run_as_soon_as_it_is_there(
    live: tuple[str, Path], runs: Path, show: Open
) -> None:
    address, folder = live
    page = show(address)
    assert "vit" not in page.inner_text("main")
    # The runs arrive all at once, so that the page reloads only once.
    shutil.copytree(runs / "vit", folder.parent / "vit").rename(folder / "vit")
    page.wait_for_selector(".name >> text=vit")
