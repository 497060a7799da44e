"""One module for each application."""

from tests.field.applications import aria2, chroma, directus, gitea, json_server, kinto, nvim, radicale

#: The slowest first.
APPLICATIONS = [module.APPLICATION for module in (gitea, directus, kinto, chroma, radicale, json_server, aria2, nvim)]
