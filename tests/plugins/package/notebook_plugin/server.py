"""The system under test: `server.py PORT FOLDER`. Each note is a file; keys stay in memory."""

import sys
from pathlib import Path
from xmlrpc.server import SimpleXMLRPCServer

folder, keys = Path(sys.argv[2]), {}
server = SimpleXMLRPCServer(("127.0.0.1", int(sys.argv[1])), logRequests=False, allow_none=True)
server.register_function(keys.get, "get")
server.register_function(keys.__setitem__, "put")
server.register_function(lambda note: (folder / str(int(note))).touch(), "post")
server.register_function(lambda: [path.name for path in folder.iterdir()], "notes")
server.serve_forever()
