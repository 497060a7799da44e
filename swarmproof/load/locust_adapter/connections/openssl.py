"""OpenSSL's functions for the store of trusted certificates in a TLS context, which Python's `ssl` does not offer."""

import _ssl
import sys
from ctypes import PYFUNCTYPE, PyDLL, c_int, c_void_p
from ssl import SSLContext
from typing import Any, Final

#: Up to this version of CPython, the first field of a context is known to be its `SSL_CTX *`.
_NEWEST_PYTHON: Final = (3, 15)


class OpenSSL:
    """The library that Python's `ssl` is linked with. It counts the references to stores and certificates."""

    def __init__(self) -> None:
        library = PyDLL(_ssl.__file__)  # a built-in module has no file, and its library's symbols are hidden

        def function(name: str, result: Any, *parameters: Any) -> Any:
            return PYFUNCTYPE(result, *parameters)((name, library))

        self._get_store = function("SSL_CTX_get_cert_store", c_void_p, c_void_p)
        self._set_store = function("SSL_CTX_set1_cert_store", None, c_void_p, c_void_p)
        self._add_default_directory = function("SSL_CTX_set_default_verify_dir", c_int, c_void_p)
        self._add_default_uri = function("SSL_CTX_set_default_verify_store", c_int, c_void_p)
        self._list_certificates = function("X509_STORE_get1_all_certs", c_void_p, c_void_p)
        self._add_certificate = function("X509_STORE_add_cert", c_int, c_void_p, c_void_p)
        self._free_certificate = function("X509_free", None, c_void_p)
        self._length = function("OPENSSL_sk_num", c_int, c_void_p)
        self._item = function("OPENSSL_sk_value", c_void_p, c_void_p, c_int)
        self._free_list = function("OPENSSL_sk_pop_free", None, c_void_p, c_void_p)

    def share_store(self, source: SSLContext, target: SSLContext) -> None:
        """Replace the store of `target` with that of `source`. What either loads afterwards, both trust."""
        self._set_store(_pointer(target), self._get_store(_pointer(source)))

    def copy_certificates(self, source: SSLContext, target: SSLContext) -> None:
        """Add the trusted certificates of `source` to those of `target`, without parsing them again."""
        store = self._get_store(_pointer(target))
        certificates = _checked(self._list_certificates(self._get_store(_pointer(source))))
        try:
            for index in range(self._length(certificates)):
                _checked(self._add_certificate(store, self._item(certificates, index)))
        finally:
            self._free_list(certificates, self._free_certificate)

    def add_default_directories(self, target: SSLContext) -> None:
        """Do what `set_default_verify_paths` does apart from loading a file."""
        _checked(self._add_default_directory(_pointer(target)))
        _checked(self._add_default_uri(_pointer(target)))


def find_openssl() -> OpenSSL | None:
    """Return None unless this is a known CPython that loads OpenSSL 3 or later as a shared library."""
    if sys.implementation.name != "cpython" or sys.version_info[:2] > _NEWEST_PYTHON:
        return None
    try:
        return OpenSSL()
    except (AttributeError, OSError):
        return None


def _pointer(context: SSLContext) -> c_void_p:
    if not issubclass(type(context), _ssl._SSLContext):
        raise TypeError(f"{type(context).__name__} is not an SSLContext")
    return c_void_p.from_address(id(context) + object.__basicsize__)


def _checked(result: int | None) -> int:
    if not result:  # with valid arguments, only an allocation can fail
        raise MemoryError
    return result
