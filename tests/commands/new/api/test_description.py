"""From the bytes of a description to candidates and bodies, without a server."""

import copy
import json

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st

from swarmproof.commands.new.api.bodies import BodyBuilder, update_template
from swarmproof.commands.new.api.candidates import MAX_TRIED, find_candidates, other_writes
from swarmproof.commands.new.api.description import Description, Unusable
from swarmproof.commands.new.api.documents.parsing import parse, parse_part, text_of_download
from swarmproof.commands.new.api.fields import editable_fields
from swarmproof.commands.new.api.skips import SkipKind
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.workloads.resources import templates
from tests.commands.new.api.application import TEXT, body, description, resource
from tests.commands.new.api.bodies import builder, requiring

HEAD = "openapi: 3.0.0\npaths: {/a: {}}\n"
NOTES = """\
swagger: 2.0
basePath: /v2/
x-text: &text {type: string, example: 2021-02-31, default: =}
paths:
  /notes:
    post:
      parameters:
        - in: body
          schema:
            required: [title]
            properties:
              title:
                <<: *text
                maxLength: 80
      responses:
        201: {description: created}
  /notes/{id}: {get: {}, delete: {}}
""".replace("{type: string, example: 2021-02-31, default: =}", "\n  type: string\n  example: 2021-02-31\n  default: =")


def candidates(paths, **more):
    return find_candidates(Description(description(paths) | more))


def read_all(document):
    """Everything that is done with a description."""
    described = Description(document)
    assert described.prefix == "" or described.prefix.startswith("/")
    other_writes(described, [])
    for one in find_candidates(described):
        if not one.skipped:
            try:
                for update in one.updates:
                    editable_fields(described, one, update)
                    update_template(described, one, update, lambda _: None)
                BodyBuilder(described, one.creates[0].schema, lambda _: None).template()
            except Unusable:
                pass


def test_swagger_in_yaml_with_merge_keys_and_odd_scalars() -> None:
    described = Description(parse(NOTES, "it"))
    [one] = find_candidates(described)
    assert (described.prefix, one.create, one.item, one.skipped) == ("/v2", "/notes", "/notes/{id}", None)
    title = one.creates[0].schema["properties"]["title"]
    assert title == {"type": "string", "example": "2021-02-31", "default": "=", "maxLength": 80}


STRINGS = [
    "NO",
    "on",
    "Yes",
    "12:30",
    "1_000",
    "0b1",
    "=",
    "2021-02-31",
    "2001-12-14 21:59:43",
    "1.2.3",
    "a\u2028b\x92",
]
OTHERS = {"1e3": 1000.0, "010": 10, "0o17": 15, "0x1F": 31, "-.5": -0.5, "-7": -7, "true": True, "~": None}


def test_scalars_are_those_of_the_core_schema_wherever_they_stand() -> None:
    for written, meant in ({one: one for one in STRINGS} | OTHERS).items():
        text = "@: @ # c\na: [@,@]\nb:\n- &x @\n- *x\nc: '@'\nd: so, @, then\ne: |\n  - @\nf:\n  @".replace(
            "@", written
        )
        expected = {meant: meant, "a": [meant] * 2, "b": [meant] * 2, "c": written, "d": f"so, {written}, then"}
        assert repr(parse_part(text, "it")) == repr(expected | {"e": f"- {written}\n", "f": meant})


@pytest.mark.parametrize(
    ("data", "said"),
    [
        (b"", "is empty"),
        (b"[1]", "neither version"),
        (b'{"swagger": "1.2", "paths": {"/a": {}}}', "neither version"),
        (b'{"openapi": "3.1.0"}', "no paths"),
        (b'{"openapi": "3.1.0", ', "not valid"),
        (b"a: \0", r"control character U\+0000"),
        (b"a: 1\nb: [1\nc: 2", "line 3"),
        (b"a: !!bool maybe", "type of its tag"),
        (b"\n<!doctype html>", "HTML"),
        (b"a: !!python/name:os.getpid", "not valid"),
        (b"a: {<<: 1}", "expected a mapping"),
        (b"[" * 100_000, "not valid"),
        (b"a: " + b"{a: " * 100_000, "nesting depth"),
        (b"- " * 100_000 + b"a", "nesting depth"),
    ],
    ids=lambda value: repr(value)[:24],
)
def test_what_is_no_description_is_refused_in_one_line(data: bytes, said: str) -> None:
    with pytest.raises(NewFilesError, match=said) as error:
        parse(data.decode(), "it")
    assert "\n" not in str(error.value)


@pytest.mark.parametrize("level", ["{{allOf: [{0}]}}", "{{<<: [{0}]}}", "{{enum: [{0}], type: [{0}], example: [{0}]}}"])
def test_aliases_are_never_expanded(level: str) -> None:
    levels = "".join(f"x{n + 1}: &x{n + 1} " + level.format(", ".join([f"*x{n}"] * 9)) + "\n" for n in range(40))
    text = NOTES.replace("paths:", f"x0: &x0 {{type: string}}\n{levels}paths:").replace("*text", "*x40")
    read_all(parse(text, "it"))


def test_a_merge_key_yields_to_the_mapping_and_to_earlier_sources() -> None:
    text = "a: &a {p: 1, q: 1}\nb: &b {p: 2, r: 2}\nc: {q: 0, <<: [*a, *b]}\nd: [<<, '<<']"
    document = parse_part(text, "it")
    assert (document["c"], document["d"]) == ({"p": 1, "q": 0, "r": 2}, ["<<", "<<"])


def test_merge_keys_copy_a_limited_number_of_members() -> None:
    wide = ", ".join(f"k{n}: 1" for n in range(2000))
    with pytest.raises(NewFilesError, match="merge keys"):
        parse(f"{HEAD}a: &a {{{wide}}}\nb: [{'{<<: *a}, ' * 600}]", "it")


def test_references_that_multiply_the_work_end_with_a_message(monkeypatch) -> None:
    monkeypatch.setattr("swarmproof.commands.new.api.description._MAX_STEPS", 100_000)
    wide = [{"type": "array", "properties": {f"p{n}": TEXT for n in range(500)}} for _ in range(60)]
    paths = {key: one for n in range(500) for key, one in resource(f"/a{n}", f"/a{n}/{{id}}").items()}
    for item in paths.values():
        if "post" in item:
            item["post"] = {"requestBody": {"schema": {"allOf": wide}}}
    with pytest.raises(NewFilesError, match="repeat too much"):
        candidates(paths)


@pytest.mark.parametrize(
    ("url", "prefix"),
    [
        ("https://api.example.invalid/v1/", "/v1"),
        ("//example.invalid", ""),
        ("{scheme}://example.invalid/{base}", "/rest"),
        ("./v3", "/v3"),
        ("localhost:8080/api/v1", "/api/v1"),
        ("api.example.invalid/v1", "/v1"),
        ("v1.0/api", "/v1.0/api"),
        ("/", ""),
        ("/a/../b", ""),
        ('/a"b', ""),
        ("/a?b", ""),
    ],
)
def test_only_the_plain_path_of_a_server_is_used(url: str, prefix: str) -> None:
    servers = [{"url": url, "variables": {"base": {"default": "rest"}}}]
    assert Description({"paths": {}, "servers": servers}).prefix == prefix


@pytest.mark.parametrize(
    ("link", "said"), [("other.json#/Note", "another document"), ("#/x/a", "cyclic"), ("#/x/none", "leads nowhere")]
)
def test_a_reference_that_cannot_be_followed_skips_only_its_resource(link: str, said: str) -> None:
    paths = resource("/notes", "/notes/{id}") | resource("/tags", "/tags/{id}")
    paths["/notes"]["post"] = {"requestBody": {"$ref": link}}
    notes, tags = candidates(paths, x={"a": {"$ref": "#/x/b"}, "b": {"$ref": "#/x/a"}})
    assert said in notes.skipped.reason
    assert not tags.skipped


def test_a_cyclic_schema_matters_only_if_the_cycle_is_required() -> None:
    link = {"$ref": "#/Node"}
    node = {"allOf": [link], "required": ["title"], "properties": {"title": TEXT, "next": link}}
    assert builder(link, Node=node).template() == {"title": templates.TEXT}
    with pytest.raises(Unusable, match="cyclic"):
        builder(link, Node=node | {"required": ["next"]}).template()


def test_a_create_elsewhere_is_found_by_its_type_and_placeholders_get_distinct_names() -> None:
    def returns(status):
        return {"responses": {status: {"schema": {"$ref": "#/Comment"}}}}

    paths = resource("/posts", "/posts/{id}") | {
        "/posts/{id}/comments": {"post": body() | returns("201")},
        "/comments/{id}": {"get": returns("200"), "delete": {}},
        "/pages/{page-name}": {"get": {}, "put": body(), "delete": {}},
    }
    posts, pages, comments = candidates(paths)
    assert (comments.create, comments.parent, comments.assigned) == ("/posts/{id_}/comments", posts, ["id"])
    assert (pages.method, pages.create, pages.assigned, pages.scope) == ("PUT", "/pages/{page_name}", [], [])


@pytest.mark.parametrize(
    "name",
    ["webhooks", "push_mirrors", "emails", "invitations", "scripts", "dagRuns", "jobs", "apiKeys", "tokens", "users"],
)
def test_dangerous_resources_and_their_children_are_skipped(name: str) -> None:
    paths = resource(f"/{name}", f"/{name}/{{id}}") | resource(f"/{name}/{{id}}/notes", f"/{name}/{{id}}/notes/{{n}}")
    assert [one.skipped.kind for one in candidates(paths)] == [SkipKind.SIDE_EFFECT] * 2


@pytest.mark.parametrize("name", ["descriptions", "transcripts", "keyboards", "user/notes", "authors"])
def test_names_are_compared_by_words(name: str) -> None:
    assert candidates(resource(f"/{name}", f"/{name}/{{id}}"))[0].skipped is None


@pytest.mark.parametrize(
    "says", [{"summary": "Sends an e-mail to the buyer"}, {"description": "Triggers it."}, {"callbacks": {"a": {}}}]
)
def test_an_operation_that_admits_side_effects_is_skipped(says: dict) -> None:
    paths = resource("/orders", "/orders/{id}")
    paths["/orders"]["post"] |= says
    assert candidates(paths)[0].skipped.kind is SkipKind.SIDE_EFFECT


def test_what_cannot_be_deleted_is_skipped() -> None:
    paths = resource("/notes", "/notes/{id}")
    del paths["/notes/{id}"]["delete"]
    assert candidates(paths)[0].skipped.kind is SkipKind.NO_DELETE


@pytest.mark.parametrize("path", ["/a/../b", "//a", "@a/b", "/a?b", "/a%2fb", '/a"b', "/a\n", "/\x1b[2J", "/a\\b"])
def test_a_path_that_is_not_plain_is_no_candidate(path: str) -> None:
    assert candidates(resource(path, f"{path}/{{id}}")) == []


def test_the_number_of_tried_resources_is_limited() -> None:
    paths = {key: one for n in range(MAX_TRIED + 5) for key, one in resource(f"/a{n}", f"/a{n}/{{id}}").items()}
    assert sum(not one.skipped for one in candidates(paths)) == MAX_TRIED


@pytest.mark.parametrize(
    "members",
    [
        {"callbackUrl": TEXT},
        {"to": {"type": "string", "format": "email"}},
        {"notify_email": TEXT},
        {"owner_email": TEXT},
        {"email": TEXT | {"pattern": "@corp.invalid$"}},
        {"password": TEXT},
        {"spec": requiring(command={"type": "array"})},
        {"folder_id": {"type": "integer"}},
        {"target": {"enum": ["http://example.invalid"]}},
        {'a"b': TEXT},
    ],
    ids=lambda members: next(iter(members)),
)
def test_addresses_code_credentials_and_guessed_ids_are_never_sent(members: dict) -> None:
    with pytest.raises(Unusable):
        builder(requiring(title=TEXT, **members)).template()


def test_an_integer_that_may_be_an_id_is_none_that_exists() -> None:
    body = builder(requiring(title=TEXT, ticket={"type": "integer"}, quantity={"type": "integer"})).template()
    assert (body["ticket"] > 10**9, body["quantity"]) == (True, 1)


def test_a_refusal_adds_the_members_that_it_names_unless_they_are_dangerous() -> None:
    where = {"type": "string", "example": "example.invalid", "default": "a@example.invalid"}
    properties = {"title": TEXT, "dueDate": {"type": "string", "format": "date"}, "phone": TEXT, "place": where}
    made = builder({"properties": properties | {"size": {"type": "integer"}}})
    assert made.template() == {"title": templates.TEXT}
    assert made.repair({"message": "due_date, phone and place are required", "input": {"size": None}})
    assert made.template() == {"title": templates.TEXT, "dueDate": "2031-01-12", "place": templates.TEXT}
    assert not made.repair("phone and place are invalid")
    assert "invalid" not in str(made.template())


WORDS = ["$ref", "#/paths", "#/", "type", "object", "array", "integer", "string", "properties", "required", "items"]
WORDS += ["allOf", "oneOf", "enum", "const", "minimum", "maxLength", "minItems", "format", "example", "title", "data"]
WORDS += ["pattern", "multipleOf", "discriminator", "parameters", "in", "query", "name", "default", "servers"]
JUNK = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.sampled_from(WORDS) | st.text(max_size=4),
    lambda inner: (
        st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from(WORDS) | st.integers(), inner, max_size=4)
    ),
    max_leaves=8,
)


def places(node):
    for key, one in node.items() if isinstance(node, dict) else enumerate(node) if isinstance(node, list) else ():
        yield node, key
        yield from places(one)


@pytest.mark.further
@seed(40)
@settings(max_examples=60, deadline=None, database=None)
@given(st.lists(st.tuples(st.integers(0, 10_000), JUNK), min_size=1, max_size=4))
def test_any_member_may_have_any_value(changes: list) -> None:
    document = json.loads(json.dumps(description()))
    found = list(places(document["paths"])) + list(places(document["servers"]))
    for number, value in changes:
        holder, key = found[number % len(found)]
        holder[key] = copy.deepcopy(value)
    read_all(document)


@seed(40)
@settings(max_examples=200, deadline=None, database=None)
@given(
    st.integers(0, len(NOTES)),
    st.integers(0, 9),
    st.binary(max_size=4) | st.text("&*<:[]{}!-?\n '", max_size=6).map(str.encode),
)
def test_damaged_yaml_is_read_or_refused(at: int, cut: int, inserted: bytes) -> None:
    data = NOTES.encode()
    try:
        read_all(parse(text_of_download(data[:at] + inserted + data[at + cut :], "it"), "it"))
    except NewFilesError:
        pass
