"""Disks that can lose their power, be slow, full or broken: a file system of ours below a node's data directory.

Its source is in the folder `source`, in C on libfuse: main.c mounts it and takes orders.

FUSE works under any program, without root. Writes pass through, and the file system keeps how to undo them.
"""
