"""The calls between the processes of a run, from the socket statistics of the kernel."""
