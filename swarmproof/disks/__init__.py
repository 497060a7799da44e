"""Disks that can lose their power, be slow, full or broken: a file system of ours below a node's data directory.

Its source is in the folder `source`, in C on libfuse: main.c mounts it and takes orders.
"""
