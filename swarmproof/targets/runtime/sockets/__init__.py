"""Addresses, ports and sockets of this machine, and the redirection of a process's connections."""
