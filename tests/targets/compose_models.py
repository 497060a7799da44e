"""Handwritten models of compose files."""


def model(service, **sections):
    web = {"image": "app", "networks": {"default": None}, **service}
    return {"services": {"web": web}, "networks": {"default": {}}, **sections}


def bind(source, **more):
    return {"type": "bind", "source": str(source), "target": "/mnt", **more}
