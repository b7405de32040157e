"""The page of HTTP routes, from net/openapi.json."""

import json
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from markup import table

Json = dict[str, Any]
Row = tuple[str, str, str, str]
PARAMETER_HEAD = ("parameter", "in", "type", "meaning")
SAME_EVERYWHERE = ("`consistency`", "`timeout_ms`")  # so a route need not describe them
METHODS = ("get", "head", "post", "put", "patch", "delete")
FACTS = {"default": "default", "minimum": "at least", "maximum": "at most", "maxItems": "items up to",
         "maxLength": "length up to"}


def resolved(api: Json, item: Json) -> Json:
    if "$ref" not in item:
        return item
    kind, name = item["$ref"].split("/")[-2:]
    return dict(api["components"][kind][name])


def type_of(schema: Json) -> str:
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        return f"[{name}](#{name.lower()}-object)"
    for key, word in (("oneOf", " or "), ("anyOf", " or "), ("allOf", " and ")):
        if key in schema and "type" not in schema:
            return word.join(map(type_of, schema[key]))
    kinds = schema.get("type", "any")
    text = kinds if isinstance(kinds, str) else " or ".join(kinds)
    if "enum" in schema:
        text = ", ".join(f"`{json.dumps(one)}`" for one in schema["enum"])
    elif "items" in schema:
        text = f"array of {type_of(schema['items'])}"
    facts = [f"{words} {json.dumps(schema[key])}" for key, words in FACTS.items()
             if key in schema and (key, schema[key]) != ("minimum", 0)]
    return "; ".join([text, *facts])


def fields(schema: Json, path: str = "") -> Iterator[tuple[str, str, str]]:
    for part in schema.get("allOf", []):
        yield from fields(part, path)
    for name, field in schema.get("properties", {}).items():
        yield f"`{path}{name}`", type_of(field), field.get("description", "")
        yield from fields(field.get("items", field), f"{path}{name}.")


def field_table(schema: Json) -> str:
    """Fields of one object share a row if type and meaning are equal. A few bare fields need no table."""
    alike: dict[tuple[str, str, str], list[str]] = {}
    for name, kind, meaning in fields(schema):
        alike.setdefault((name.rpartition(".")[0], kind, meaning), []).append(name)
    rows = [(", ".join(names), kind, meaning) for (_, kind, meaning), names in alike.items()]
    if 0 < len(rows) <= 4 and not any(meaning for _, _, meaning in rows):
        return f"Fields: {'; '.join(f'{names} ({kind})' for names, kind, _ in rows)}."
    return table(("field", "type", "meaning"), rows)


def content(title: str, message: Json) -> Iterator[str]:
    schemas = {kind: one.get("schema", {}) for kind, one in message.get("content", {}).items()}
    forms = [f"`{kind}`" + (f" ({type_of(one)})" if "$ref" in one else "") for kind, one in schemas.items()]
    if list(schemas) == ["application/json"]:  # the page says once that this is the default
        only = schemas["application/json"]
        forms = [type_of(only)] if "$ref" in only else [] if any(fields(only)) else forms
    text = "; ".join(filter(None, [message.get("description", "").rstrip("."), ", ".join(forms)]))
    yield f"{title}: {text}." if text else f"{title}:"
    yield field_table(schemas.get("application/json", {}))


def parameter_rows(api: Json, path: str, method: str) -> list[Row]:
    item = api["paths"][path]
    parameters = [resolved(api, one) for one in item.get("parameters", []) + item[method].get("parameters", [])]
    return [(f"`{one['name']}`", one["in"], type_of(one["schema"]), one.get("description", ""))
            for one in parameters if one["in"] != "path" and one["name"] != "traceparent"]


def common_rows(rows: list[Row]) -> list[Row]:
    """The rows that several routes share. Routes refer to them by name, so a name gets only its most frequent row."""
    by_name: dict[str, Row] = {}
    for row, count in Counter(rows).most_common():
        if count > 1:
            by_name.setdefault(row[0].lower(), row)
    return [by_name[name] for name in sorted(by_name)]


def is_common(row: Row, common: list[Row]) -> bool:
    return row in common or (row[0] in SAME_EVERYWHERE and not row[3] and any(row[:3] == one[:3] for one in common))


def operation(api: Json, path: str, method: str, common: list[Row]) -> Iterator[str]:
    call = api["paths"][path][method]
    ways = [", ".join(f"`{one}`" for one in way["token"]) for way in call.get("security", []) if way.get("token")]
    yield f"### {method.upper()} {path}"
    yield f"{call['summary']}. {call.get('description', '')}".strip()
    yield f"Permission: {' or '.join(ways)}." if ways else ""
    rows = parameter_rows(api, path, method)
    if names := [row[0] for row in rows if is_common(row, common)]:
        yield f"[Common parameters](#common-parameters): {', '.join(names)}."
    yield table(PARAMETER_HEAD, (row for row in rows if not is_common(row, common)))
    if "requestBody" in call:
        yield from content("Body", call["requestBody"])
    for status, response in call["responses"].items():
        if "$ref" not in response:  # those are the common errors
            yield from content(f"Answer {status}", response)


def page(root: Path) -> Iterator[str]:
    api = json.loads((root / "net/openapi.json").read_text())
    groups: dict[str, list[tuple[str, str]]] = {tag["name"]: [] for tag in api["tags"]}
    for path, item in api["paths"].items():
        for method in filter(item.get, METHODS):
            groups.setdefault(item[method]["tags"][0], []).append((path, method))
    yield "# HTTP routes"
    yield ", ".join(f"[{name}](#{name})" for name in [*groups, "objects"])
    yield "Every node serves this as `/openapi.json`. See also the [error codes](errors.md)."
    yield api["info"]["description"]
    yield "A body or answer with fields or an object is `application/json`, unless it lists content types."
    common = common_rows([row for calls in groups.values() for call in calls for row in parameter_rows(api, *call)])
    yield "## Common parameters"
    yield "Each route lists those that it takes."
    yield table(PARAMETER_HEAD, common)
    for name, calls in groups.items():
        yield f"## {name.capitalize()}"
        for path, method in calls:
            yield from operation(api, path, method, common)
    yield "## Objects"
    for name, schema in sorted(api["components"]["schemas"].items()):
        yield f"### {name} object"
        yield schema.get("description", "")
        yield field_table(schema) or type_of(schema)
