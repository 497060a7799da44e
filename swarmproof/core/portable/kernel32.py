"""The functions of Windows that Python does not offer, with their types. Only `windows` calls them."""

import ctypes
from ctypes import c_int, c_int64, c_size_t, c_uint32, c_uint64, c_void_p, c_wchar_p
from functools import cache
from typing import Any, Final

_HANDLE, _DWORD = c_void_p, c_uint32
_INVALID_HANDLE: Final = c_void_p(-1).value
#: By name: the library, the result and the parameters.
_FUNCTIONS: Final[dict[str, tuple[Any, ...]]] = {
    "AssignProcessToJobObject": ("kernel32", c_int, _HANDLE, _HANDLE),
    "CloseHandle": ("kernel32", c_int, _HANDLE),
    "CreateEventW": ("kernel32", _HANDLE, c_void_p, c_int, c_int, c_wchar_p),
    "CreateFileW": ("kernel32", _HANDLE, c_wchar_p, _DWORD, _DWORD, c_void_p, _DWORD, _DWORD, _HANDLE),
    "CreateJobObjectW": ("kernel32", _HANDLE, c_void_p, c_wchar_p),
    "GetCurrentProcess": ("kernel32", _HANDLE),
    "NtResumeProcess": ("ntdll", c_int, _HANDLE),
    "OpenProcess": ("kernel32", _HANDLE, _DWORD, c_int, _DWORD),
    "QueryInformationJobObject": ("kernel32", c_int, _HANDLE, c_int, c_void_p, _DWORD, c_void_p),
    "ReOpenFile": ("kernel32", _HANDLE, _HANDLE, _DWORD, _DWORD, _DWORD),
    "SetEvent": ("kernel32", c_int, _HANDLE),
    "SetInformationJobObject": ("kernel32", c_int, _HANDLE, c_int, c_void_p, _DWORD),
    "SetProcessInformation": ("kernel32", c_int, _HANDLE, c_int, c_void_p, _DWORD),
    "Sleep": ("kernel32", None, _DWORD),
    "TerminateJobObject": ("kernel32", c_int, _HANDLE, _DWORD),
    "WaitForSingleObject": ("kernel32", _DWORD, _HANDLE, _DWORD),
    "timeBeginPeriod": ("winmm", _DWORD, _DWORD),
}
_ctypes: Final[Any] = ctypes  # its Windows part has no types on other systems


class JobLimits(ctypes.Structure):
    """JOBOBJECT_EXTENDED_LIMIT_INFORMATION."""

    KIND: Final = 9
    _fields_ = (
        ("times", c_int64 * 2),
        ("flags", _DWORD),
        ("working_set", c_size_t * 2),
        ("processes", _DWORD),
        ("affinity", c_size_t),
        ("classes", _DWORD * 2),
        ("io", c_uint64 * 6),
        ("memory", c_size_t * 4),
    )


class JobAccounting(ctypes.Structure):
    """JOBOBJECT_BASIC_ACCOUNTING_INFORMATION."""

    KIND: Final = 1
    _fields_ = (("times", c_int64 * 4), ("faults", _DWORD), ("total", _DWORD), ("active", _DWORD), ("ended", _DWORD))


class PowerThrottling(ctypes.Structure):
    """PROCESS_POWER_THROTTLING_STATE."""

    KIND: Final = 4
    _fields_ = (("version", _DWORD), ("controlled", _DWORD), ("enabled", _DWORD))


def information(value: JobLimits | JobAccounting | PowerThrottling) -> tuple[int, object, int]:
    """Return the three arguments that pass such a structure."""
    return value.KIND, ctypes.byref(value), ctypes.sizeof(value)


@cache
def _function(name: str) -> Any:
    library, result, *parameters = _FUNCTIONS[name]
    function = getattr(_ctypes.WinDLL(library, use_last_error=True), name)
    function.restype, function.argtypes = result, parameters
    return function


def call(name: str, *arguments: object) -> int:
    _ctypes.set_last_error(0)
    return _function(name)(*arguments) or 0


def checked(name: str, *arguments: object) -> int:
    """Call a function that returns a handle or a truth value. Raises OSError if it fails."""
    if (result := call(name, *arguments)) in (0, _INVALID_HANDLE):
        raise _ctypes.WinError(last_error())
    return result


def last_error() -> int:
    return int(_ctypes.get_last_error())


def error_text(number: int) -> str:
    return str(_ctypes.FormatError(number)).rstrip(". ")
