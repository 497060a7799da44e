"""How the clients in a Locust process open and keep their connections."""
