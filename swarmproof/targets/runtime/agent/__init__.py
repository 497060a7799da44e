"""Lets a supervisor inject faults into a server in another container, without privileges.

An agent is the container's command, and runs the server as its child (`__main__`). It shares a folder with the
supervisor (`folder`), for which the server is a `Node` like any other (`node`).
"""
