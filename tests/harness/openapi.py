"""Compares answers with openapi.json. Stricter than JSON Schema: an object may have only the members that are named."""

import functools
import operator
import re

TYPES = {"object": (dict,), "array": (list,), "string": (str,), "integer": (int,), "number": (int, float),
         "boolean": (bool,), "null": (type(None),)}
# For each keyword: the type that it is about, or None for all, and its test.
LIMITS = {
    "type": (None, lambda value, to: any(type(value) in TYPES[one] for one in ([to] if isinstance(to, str) else to))),
    "enum": (None, lambda value, to: value in to),
    "const": (None, lambda value, to: value == to),
    "minimum": ("number", lambda value, to: value >= to),
    "maximum": ("number", lambda value, to: value <= to),
    "pattern": ("string", lambda value, to: re.search(to, value)),
    "minItems": ("array", lambda value, to: len(value) >= to),
    "maxItems": ("array", lambda value, to: len(value) <= to),
    "maxProperties": ("object", lambda value, to: len(value) <= to),
    "writeOnly": (None, lambda _value, to: not to),
}
KEYWORDS = {*LIMITS, "$ref", "allOf", "anyOf", "oneOf", "items", "properties", "additionalProperties", "required",
            "description", "format", "default", "contentEncoding", "readOnly", "deprecated"}


class Description:
    def __init__(self, document):
        self.document = document
        self.operations = {(method.upper(), pattern): operation for pattern, path in document["paths"].items()
                           for method, operation in path.items() if method != "parameters"}

    def resolve(self, part):
        if "$ref" not in part:
            return part
        return functools.reduce(operator.getitem, part["$ref"].split("/")[1:], self.document)

    def route_of(self, method, target):
        """The key in `operations`, or None."""
        for route in self.operations:
            pattern = re.sub(r"{\w+}", "[^/]+", route[1].replace("{path}", ".+"))
            if route[0] == method and re.fullmatch(pattern, target.partition("?")[0]):
                return route
        return None

    def faults_of(self, route, answer):
        """How a whole response differs from its description."""
        responses = self.operations[route]["responses"]
        described = responses.get(str(answer.status), responses["default"] if answer.status >= 400 else None)
        if described is None:
            return ["the status is not described"]
        if not answer.body:
            return []
        content, media = self.resolve(described).get("content", {}), answer.headers["content-type"].partition(";")[0]
        if media not in content:
            return [] if "*/*" in content else [f"{media} is not described"]
        if "json" not in media:
            return []
        if media.endswith(("ndjson", "jsonl")):  # each line is one of the records of a page
            page = self.resolve(content["application/json"]["schema"])
            return self.faults_in(answer.lines(), page["properties"]["records"])
        return self.faults_in(answer.json(), content[media]["schema"])

    def faults_in(self, value, schema, at=""):
        return self._closed(value, *self._check(value, schema, at), at)

    @staticmethod
    def _closed(value, faults, named, at):
        others = value.keys() - set().union(*named) if named else ()
        return faults + [f"{at}.{name} is not described" for name in sorted(others)]

    def _check(self, value, schema, at):
        """The faults, and a set of members for each part of the schema that names some."""
        assert schema.keys() <= KEYWORDS, f"cannot check {schema.keys() - KEYWORDS}"
        faults = [f"{at} breaks {word} {schema[word]}: {value!r:.40}" for word, (kind, holds) in LIMITS.items()
                  if word in schema and (kind is None or type(value) in TYPES[kind]) and not holds(value, schema[word])]
        named = []
        parts = [*schema.get("allOf", ()), *([self.resolve(schema)] if "$ref" in schema else ())]
        results = [self._check(value, part, at) for part in parts]
        for word in {"anyOf", "oneOf"} & schema.keys():
            choices = [self._check(value, part, at) for part in schema[word]]
            if word == "oneOf" and sum(not found for found, _ in choices) > 1:
                faults.append(f"{at} fits several of oneOf")
            results.append(min(choices, key=lambda one: (
                any(fault.startswith(f"{at} breaks type") for fault in one[0]), len(self._closed(value, *one, at)))))
        for more_faults, more_named in results:
            faults += more_faults
            named += more_named
        if isinstance(value, list):
            faults += [fault for one in value for fault in self.faults_in(one, schema.get("items", {}), at + "[]")]
        if isinstance(value, dict):
            faults += [f"{at}.{name} is missing" for name in schema.get("required", ()) if name not in value]
            if "properties" in schema or "additionalProperties" in schema or "object" in schema.get("type", ""):
                named.append(set())
            for name, member in value.items():
                rule = schema.get("properties", {}).get(name, schema.get("additionalProperties", False))
                if rule is not False:
                    named[-1].add(name)
                    faults += self.faults_in(member, {} if rule is True else rule, f"{at}.{name}")
        return faults, named
