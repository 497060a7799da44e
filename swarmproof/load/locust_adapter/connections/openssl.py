"""OpenSSL's functions for the store of trusted certificates in a TLS context, which Python's `ssl` does not offer.

They take the context's `SSL_CTX *`, which is read from the Python object. A wrong pointer would crash the process, so
`OpenSSL.has_known_layout` must have passed before any other method is called.
"""

import _ssl
import functools
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from ctypes import PYFUNCTYPE, PyDLL, c_char, c_int, c_size_t, c_void_p, sizeof
from io import FileIO
from random import SystemRandom
from ssl import SSLContext
from typing import Any, Final

from swarmproof.load.locust_adapter.runtime.optimizations import Unsupported

#: In CPython the pointer is the first field of a context.
POINTER_OFFSET: Final = object.__basicsize__
_WORD_BYTES: Final = sizeof(c_size_t)
#: Ends the search for a field. An `SSL_CTX` has about 2 KB.
_MAX_CONTEXT_BYTES: Final = 1 << 14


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
        self._method = function("TLS_method", c_void_p)
        self._new_context = function("SSL_CTX_new", c_void_p, c_void_p)
        self._free_context = function("SSL_CTX_free", None, c_void_p)
        self._set_tickets = function("SSL_CTX_set_num_tickets", c_int, c_void_p, c_size_t)

    def has_known_layout(self) -> bool:
        """Whether a context holds an `SSL_CTX *` at `POINTER_OFFSET`. OpenSSL does not get that pointer here.

        A context made by OpenSSL itself shows where the structure stores its number of session tickets. A random number
        that is set through Python must then appear at the same distance from the pointer.
        """
        first, second = SystemRandom().sample(range(1 << 30, 1 << 31), 2)
        context: Any = _ssl._SSLContext(_ssl.PROTOCOL_TLS_SERVER)
        context.num_tickets = second
        with _memory_reader() as word_at:
            reference = _checked(self._new_context(self._method()))
            try:
                self._set_tickets(reference, first)
                offsets = range(0, _MAX_CONTEXT_BYTES, _WORD_BYTES)
                offset = next((offset for offset in offsets if word_at(reference + offset) == first), None)
            finally:
                self._free_context(reference)
            pointer = word_at(id(context) + POINTER_OFFSET)
            return offset is not None and pointer is not None and word_at(pointer + offset) == second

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


@contextmanager
def _memory_reader() -> Iterator[Callable[[int], int | None]]:
    """Yield a function that reads a word of memory, or returns None for an invalid address.

    The kernel copies the word into a pipe, and returns an error where a direct read would crash.
    """
    reading, writing = os.pipe()
    with FileIO(reading) as source, FileIO(writing, "w") as sink:

        def word_at(address: int) -> int | None:
            try:
                count = sink.write((c_char * _WORD_BYTES).from_address(address))
            except OSError, OverflowError:
                return None
            return int.from_bytes(source.read(count), sys.byteorder)

        yield word_at


@functools.cache
def load_openssl() -> OpenSSL:
    """Raises Unsupported unless this is a CPython that loads OpenSSL 3 or later as a shared library."""
    if sys.implementation.name != "cpython":
        raise Unsupported("this Python", "is not CPython")
    try:
        return OpenSSL()
    except AttributeError, OSError:
        raise Unsupported("this Python", "does not load OpenSSL 3 or later as a shared library") from None


def _pointer(context: SSLContext) -> c_void_p:
    if not issubclass(type(context), _ssl._SSLContext):
        raise TypeError(f"{type(context).__name__} is not an SSLContext")
    return c_void_p.from_address(id(context) + POINTER_OFFSET)


def _checked(result: int | None) -> int:
    if not result:  # with valid arguments, only an allocation can fail
        raise MemoryError
    return result
