"""The live page is the report's, and the server gives nothing else away."""

import socket
import threading
from http.client import HTTPConnection
from pathlib import Path

import pytest

from pvvae.errors import ConfigError
from pvvae.report.runs.live import fingerprint, serve
from pvvae.report.runs.page import report_page
from tests.pvvae.report.conftest import write_own
from tests.support.timeless import without_times


@pytest.fixture(scope="module")
def server(runs):
    with serve(runs) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def ask(server, path, *, how="GET", host=None, root=None):
    port, path = server.server_port, (root or server.root) + path.removeprefix("/")
    connection = HTTPConnection("127.0.0.1", port, timeout=60)
    connection.putrequest(how, path, skip_host=True)
    connection.putheader("Host", host or f"localhost:{port}")
    connection.endheaders()
    answer = connection.getresponse()
    text = answer.read().decode()
    connection.close()
    return answer.status, text


def test_it_is_the_report_with_a_script_that_asks_for_news(server, runs: Path) -> None:
    status, page = ask(server, "/")
    assert status == 200
    before, _, script = page.rpartition("<script>")
    assert without_times(before) == without_times(
        report_page(runs).removesuffix("</body>\n</html>\n")
    )
    assert f'const seen = "{ask(server, "/state")[1]}"' in script


@pytest.mark.parametrize(
    "path",
    [
        "/../../../../etc/passwd",
        "/%2e%2e/%2e%2e/%2e%2e/etc/passwd",
        "/..%2f..%2fetc%2fpasswd",
        "//etc/passwd",
        "/config.yaml",
        "/cnn/predictive/config.yaml",
        "/index.html?file=/etc/passwd",
        "/state/..",
        "\\..\\..\\etc\\passwd",
        "file:///etc/passwd",
    ],
)
def test_nothing_else_is_served(path: str, server) -> None:
    status, text = ask(server, path)
    assert status == 404
    assert "root:" not in text


def test_another_user_of_the_machine_sees_nothing(server, runs):
    assert ask(server, "/", root="/")[0] == 403  # all that such a user can find is the port
    with serve(runs) as other:
        roots = ("/", other.root, server.root[:-2])
    assert {ask(server, path, root=root)[0] for root in roots for path in ("/", "/state")} == {403}
    assert server.root.strip("/") not in ask(server, "/", root="/")[1]


@pytest.mark.parametrize("how", ["POST", "PUT", "DELETE", "PATCH", "OPTIONS"])
def test_nothing_can_be_written(how: str, server) -> None:
    assert ask(server, "/", how=how)[0] == 501


def test_a_page_elsewhere_cannot_read_it_under_its_own_name(server) -> None:
    assert ask(server, "/", host="evil.example:80")[0] == 403
    assert ask(server, "/", how="HEAD") == (200, "")


def test_the_state_is_another_as_soon_as_a_run_is(tmp_path: Path) -> None:
    run = tmp_path / "runs" / "vae"
    run.mkdir(parents=True)
    none = fingerprint(tmp_path / "runs")
    (run / "config.yaml").write_text("stage: predictive\n")
    (run / "metrics.jsonl").write_text("{}\n")
    begun = fingerprint(tmp_path / "runs")
    assert begun == fingerprint(tmp_path / "runs") != none
    (run / "metrics.jsonl").write_text("{}\n{}\n")
    assert fingerprint(tmp_path / "runs") != begun


def test_a_folder_without_runs_yet_is_a_line(tmp_path: Path) -> None:
    with serve(tmp_path) as server:
        thread = threading.Thread(target=server.handle_request)
        thread.start()
        assert "no runs in it" in ask(server, "/")[1]
        thread.join()


def test_a_training_that_begins_beside_a_finished_one_appears(tmp_path: Path) -> None:
    write_own(tmp_path / "own", "box")
    with serve(tmp_path, every=0) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        before, page = ask(server, "/state")[1], ask(server, "/")[1]
        assert 'data-run="own"' in page
        write_own(tmp_path / "own", "24gb", quality=2)
        (tmp_path / "own/24gb/finished.json").unlink()
        assert ask(server, "/state")[1] != before
        page = ask(server, "/")[1]
        server.shutdown()
        thread.join()
    for name in ("box", "24gb"):
        assert f'data-run="{name}"' in page
    assert "<code>predictive</code>: step 40 of 40" in page


def test_a_port_that_is_taken_is_one_line(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with pytest.raises(ConfigError, match=f"^127.0.0.1:{port}: cannot listen there .*--port"):
            serve(tmp_path, port=port)
