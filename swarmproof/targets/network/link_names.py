"""The names of links, which targets, faults and the link proxy share."""

PEERS = "peers"
CLIENTS = "clients"
OTHERS = "others"


def link_name(source: str, destination: str) -> str:
    """`n1>n2`; the source of a client link is `clients`."""
    return f"{source}>{destination}"


def service_link(source: str, destination: str) -> str:
    """The client link that only the process `source` uses."""
    return link_name(f"{CLIENTS}:{source}", destination)


def is_client_link(name: str) -> bool:
    return name.startswith((f"{CLIENTS}>", f"{CLIENTS}:"))
