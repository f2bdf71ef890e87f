"""A real web server that stalls, cuts its answers and errs."""

from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit


class Server(ThreadingHTTPServer):
    """Gives parts of the files of a folder, and does what ``trouble`` says first."""

    daemon_threads = True

    def __init__(self, folder: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.folder, self.trouble, self.asked = folder, [], 0
        self.clients: set[str | None] = set()
        self.connections = 0


class Handler(BaseHTTPRequestHandler):
    server: Server
    protocol_version = "HTTP/1.1"  # which keeps connections open
    disable_nagle_algorithm = True

    def setup(self) -> None:
        self.server.connections += 1
        super().setup()

    def do_GET(self) -> None:
        self.server.asked += 1
        self.server.clients.add(self.headers["User-Agent"])
        trouble = self.server.trouble.pop(0) if self.server.trouble else None
        self.close_connection = trouble is not None
        path = self.server.folder / urlsplit(self.path).path.lstrip("/")  # also as a proxy
        if trouble == "moves":
            self.send_response(302)
            self.send_header("Location", f"{self.path}?moved")
            self.end_headers()
            return
        if trouble == "stalls":
            self.connection.recv(1)  # until the client gives up
            return
        if trouble == "errs" or not path.is_file():
            self.send_error(503 if trouble else 404)
            return
        data, status = path.read_bytes(), 200
        if "Range" in self.headers and trouble != "gives all":
            first, last = self.headers["Range"].removeprefix("bytes=").split("-")
            data, status = data[int(first) : int(last) + 1], 206
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data[: len(data) // 2] if trouble == "cuts" else data)

    def log_message(self, *_: object) -> None:
        """Nothing."""


def url(server: Server) -> str:
    return f"http://127.0.0.1:{server.server_address[1]}"
