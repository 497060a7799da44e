"""Writing and reading record files: appends, locks, format versions, and what is left of a damaged one."""
