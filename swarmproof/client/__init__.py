"""What every protocol's user and client is built from: the request, connections and recording."""
