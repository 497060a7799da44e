"""Renders the templates in `templates/`. Every value is escaped unless it is `Markup` or marked `|safe`.

A sentence is plain text here, as it is in the console. It may quote the user, so no filter looks for markup in it.
"""

from typing import Final

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup

from swarmproof.report.numbers import count, some
from swarmproof.report.wording import encodable

TEMPLATES: Final = Environment(
    loader=PackageLoader("swarmproof.report"),
    autoescape=True,
    undefined=StrictUndefined,
    trim_blocks=True,
    lstrip_blocks=True,
    auto_reload=False,
    optimized=False,  # most templates are rendered once, so compiling them is the larger cost
)
TEMPLATES.filters.update(number=count, some=some)
# The default sorts keys, but the charts list their series in the order given.
TEMPLATES.policies["json.dumps_kwargs"] = {"separators": (",", ":")}


def render(template: str, /, **values: object) -> str:
    return encodable(TEMPLATES.get_template(template).render(values))


def element(tag: str, css_class: str | None = None, /, *children: str, **attributes: object) -> Markup:
    """An SVG element. `text_anchor` becomes `text-anchor`, and coordinates are rounded to a tenth of a pixel."""
    named = {
        name.replace("_", "-"): round(value, 1) if isinstance(value, float) else value
        for name, value in attributes.items()
    }
    return Markup(render("element.html", tag=tag, attributes={"class": css_class, **named}, children=children))


def svg(css_class: str, label: str, width: int, height: int, *children: str) -> Markup:
    return element("svg", css_class, *children, viewBox=f"0 0 {width} {height}", role="img", aria_label=label)
