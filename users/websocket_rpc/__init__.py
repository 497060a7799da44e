"""The user of the WebSocket RPC protocol, whose replies it checks against its own model of each method."""
