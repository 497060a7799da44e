"""Builders of request bodies for small schemas."""

from swarmproof.commands.new.api.bodies import BodyBuilder
from swarmproof.commands.new.api.description import Description


def builder(schema, **document):
    return BodyBuilder(Description({"paths": {}, **document}), schema, lambda _: None)


def requiring(**properties):
    return {"required": list(properties), "properties": properties}
