"""Addresses and credentials, from arguments or from the variables that the `cairn` command reads."""

import json
import os
import re
import ssl
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path

from ._errors import Unauthenticated

File = str | os.PathLike[str] | None
Token = str | Callable[[], str | Awaitable[str]] | None

DEFAULT_SERVERS = "127.0.0.1:8080,127.0.0.1:8081,127.0.0.1:8082,127.0.0.1:8083"
_SERVER = re.compile(r"(?:(https?)://)?([\w.-]+|\[[0-9a-f:.]+\])(?::(\d{1,5}))?(/[^?#\s]*)?",
                     re.ASCII | re.IGNORECASE)


def _url_of(server: str, tls: bool) -> str:
    """A URL without a port has that of its scheme, and a bare host has 8080."""
    found = _SERVER.fullmatch(server.strip())
    if not found or not 0 < int(found[3] or 8080) < 65536:
        raise ValueError(f"invalid server {server!r}: expected http[s]://HOST[:PORT][/PATH]")
    scheme = (found[1] or ("https" if tls else "http")).lower()
    port = found[3] or ({"http": 80, "https": 443}[scheme] if found[1] else 8080)
    return f"{scheme}://{found[2]}:{port}{(found[4] or '').rstrip('/')}"


def _unquoted(text: str) -> str:
    """`docker run --env-file`, `jq` and the `echo` of Windows keep the quotes around a value."""
    return re.sub(r"""^(["'])(.*)\1$""", r"\2", text.strip())


def variable(name: str) -> str:
    return _unquoted(os.environ.get(name, ""))


def _path_of(file: File, variable_name: str) -> Path | None:
    name = variable(variable_name) if file is None else file
    return Path(name).absolute() if name else None


def _read(file: Path | None, argument: str) -> bytes:
    try:
        return file.read_bytes() if file else b""
    except OSError as error:
        error.strerror = f"cannot read {argument} (CAIRN_{argument.upper()}): {error.strerror}"
        raise


class Access:
    """Raises ValueError or OSError at once if an address or a file is unusable."""

    def __init__(self, servers: str | Sequence[str] | None, token: Token, token_file: File, ca: File, cert: File,
                 key: File) -> None:
        self._ask = token if callable(token) else None
        self.token = variable("CAIRN_TOKEN") if token is None else "" if callable(token) else token
        # An argument overrides the variables, whichever of the two forms they have.
        self._token_file = _path_of(token_file or (None if token is None else ""), "CAIRN_TOKEN_FILE")
        self._ca, self._cert = _path_of(ca, "CAIRN_CA"), _path_of(cert, "CAIRN_CERT")
        self._key = _path_of(key, "CAIRN_KEY")
        if servers is None:
            servers = variable("CAIRN_SERVER") or DEFAULT_SERVERS
        tls = bool(self.token or self._ask or self._token_file or self._ca or self._cert)
        self.urls = [_url_of(one, tls) for one in (servers.split(",") if isinstance(servers, str) else servers)]
        if not self.urls:
            raise ValueError("no server is given")
        self._tls: ssl.SSLContext
        self._loaded: list[bytes] | None = None
        self._load()

    def renew(self) -> bool:
        """Reads the files again. True if they have changed."""
        try:
            return self._load()
        except (OSError, ValueError):  # they may be half written
            return False

    async def current_token(self) -> str:
        if self._ask is None:
            return self.token
        try:
            given = self._ask()
            token = (await given if isinstance(given, Awaitable) else given).strip()
        except Exception as error:  # as an Error, it tells whether an earlier attempt may be stored
            raise Unauthenticated(f"the token's function has failed: {error!r}") from error
        if not re.fullmatch(r"[!-~]*", token):
            raise Unauthenticated("the token's function must return one bearer token, in ASCII without spaces")
        return token

    def current_tls(self) -> ssl.SSLContext:
        if not isinstance(self._tls, ssl.SSLContext):  # gevent has replaced the class since, as with gunicorn --preload
            self._tls = self._context()
        return self._tls

    def _load(self) -> bool:
        files = {"token_file": self._token_file, "ca": self._ca, "cert": self._cert, "key": self._key}
        contents = [_read(file, argument) for argument, file in files.items()]
        if contents == self._loaded:
            return False
        encoding = json.detect_encoding(contents[0])  # it works for any text that begins with ASCII
        token = _unquoted(contents[0].decode(encoding, "replace")) if self._token_file else self.token.strip()
        if (token or self._token_file) and not re.fullmatch(r"[!-~]+", token):
            raise ValueError(f"{self._token_file or 'token'}: expected one bearer token, in ASCII without spaces")
        self._tls = self._context()
        self.token, self._loaded = token, contents
        return True

    def _context(self) -> ssl.SSLContext:
        if not any(url.startswith("https:") for url in self.urls):
            return ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # unused, and saves loading the system's CAs
        loading = self._ca
        try:
            context = ssl.create_default_context(cafile=self._ca)
            if loading := self._cert:
                context.load_cert_chain(loading, self._key)
        except ssl.SSLError as error:
            raise ValueError(f"{loading}: expected PEM (saved as UTF-8, not UTF-16), and for a client's certificate "
                             f"its key: {error}") from error
        return context
