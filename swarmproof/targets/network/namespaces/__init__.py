"""A packet network of Linux network namespaces.

The whole run enters it, so healthy traffic stays in the kernel. Only impaired routes pass through a process, which
needs no netem and counts the packets.
"""
