"""What the client libraries offer, as facts like those of interfaces.py. Reads their source, and runs nothing."""

import ast
import re


def cpp_facts(folder):
    """The public functions, if the release installs the library."""
    for name in ("log_client", "producer", "subscription"):
        if (folder / "package").exists() and (folder / f"{name}.hpp").exists():
            public = (folder / f"{name}.hpp").read_text().partition(f"class {name} {{")[2]
            public = re.sub(r"//.*", "", public.partition("private:")[0])
            yield from ((f"library {name}", word) for word in re.findall(r"(?<=[>&\w] )(\w+)\(", public))


def python_members(definition, classes):
    """The bases, fields and functions of a class. A parameter is `FUNCTION.NAME`, with `:PLACE` if it has one."""
    for base in map(ast.unparse, definition.bases):
        yield from python_members(classes[base], classes) if base.startswith("_") else [f"({base})"]
    for one in definition.body:
        if isinstance(one, ast.AnnAssign | ast.Assign):
            yield (one.target if isinstance(one, ast.AnnAssign) else one.targets[0]).id
        elif isinstance(one, ast.FunctionDef | ast.AsyncFunctionDef):
            yield one.name
            yield from (f"{one.name}.{given.arg}" for given in one.args.args[1:] + one.args.kwonlyargs)
            yield from (f"{one.name}.{given.arg}:{place}" for place, given in enumerate(one.args.args[1:]))


def python_facts(folder):
    statements = [one for file in folder.glob("*.py") for one in ast.parse(file.read_text()).body]
    exported = [name for one in statements if isinstance(one, ast.Assign) and ast.unparse(one.targets[0]) == "__all__"
                for name in ast.literal_eval(one.value)]
    yield from (("python cairn", name) for name in exported)
    classes = {one.name: one for one in statements if isinstance(one, ast.ClassDef)}
    for name in classes.keys() & exported:
        private = "_[a-z]|__init__" if name.endswith("Producer") else "_[a-z]"  # only a client makes a producer
        words = python_members(classes[name], classes)
        yield from ((f"python {name}", word) for word in words if not re.match(private, word))


def typescript_facts(folder):
    """What index.ts exports, and the members of those classes and interfaces."""
    texts = {file.stem: re.sub(r"/\*\* @internal \*/\n.*", "", file.read_text()) for file in folder.glob("*.ts")}
    for names, module in re.findall(r'export (?:type )?(\*|{[^}]*}) from "\./(\w+)\.js"', texts.get("index", "")):
        text = texts[module]
        for name in re.findall(r"^export (?:async )?\w+ (\w+)", text, re.M):
            if names != "*" and name not in re.findall(r"\w+", names):
                continue
            yield "typescript cairn", name
            if body := re.search(rf"^export (?:class|interface) {name}\b.*?^}}", text, re.M | re.S):
                members = re.findall(r"^  (?:(?:async|declare|get|override|readonly|static) )*\*?(\w+)(?:[?:(<]| =)",
                                     body[0], re.M)
                yield from ((f"typescript {name}", word) for word in members)


def library_facts(source):
    yield from cpp_facts(source / "net/client")
    yield from python_facts(source / "clients/python/cairn")
    yield from typescript_facts(source / "clients/typescript/src")
