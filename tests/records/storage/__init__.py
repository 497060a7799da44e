"""Writing and reading record files."""
