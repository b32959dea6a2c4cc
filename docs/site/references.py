"""Generates the API references from source code, without compiling or importing it."""
import html
import inspect
import json
import re
import shutil
import sys
import textwrap
from collections.abc import Iterator
from typing import Any

import astroid
import lxml.html
from google.protobuf import descriptor_pb2

from pages import Site, code_block, run


def heading(level: int, name: str) -> str:
    return f'{"#" * level} `{name}` {{: id="{name}" }}'


def prose(comment: str, language: str = "") -> str:
    """Converts a plain-text comment, in which indented paragraphs are code or lists."""
    blocks = []
    for block in re.split(r"\n\n+", textwrap.dedent(comment).strip("\n")):
        if re.match(r"\s+[^\s*-]", block):
            blocks.append(code_block(textwrap.dedent(block), language))
            continue
        block = re.sub(r"(?m)^ +[*-] ", "\n- ", block)
        blocks.append(re.sub(r"(`[^`]*`)|[<*#]", lambda m: m[1] or f"&#{ord(m[0])};", block))
    return "\n\n".join(blocks)


def docstring(node: Any) -> str:
    return prose(inspect.cleandoc(node.doc_node.value), "python") if node.doc_node else ""


def python_function(name: str, node: Any) -> str:
    result = node.returns.as_string() if node.returns else "None"
    if node.decorators and "property" in node.decorators.as_string():
        return code_block(f"{name}: {result}", "python")
    arguments = re.sub(r"^(self|cls)\b[^,]*(, )?", "", node.args.as_string())
    prefix = "async " if isinstance(node, astroid.nodes.AsyncFunctionDef) else ""
    suffix = "" if node.name == "__init__" else f" -> {result}"
    return code_block(f"{prefix}{name}({arguments}){suffix}", "python")


def python_members(node: Any) -> dict[str, Any]:
    """Reads the class body, because astroid replaces the `locals` of enums and named tuples."""
    members: dict[str, Any] = {}
    for statement in node.body:
        if isinstance(statement, astroid.nodes.FunctionDef):
            members.setdefault(statement.name, statement)  # a property precedes its setter
        elif isinstance(statement, (astroid.nodes.Assign, astroid.nodes.AnnAssign)):
            members |= {target.name: target
                        for target in statement.nodes_of_class(astroid.nodes.AssignName)}
    return members


def python_class(node: Any) -> Iterator[str]:
    """Includes inherited members, because most methods are defined in private base classes."""
    bases = [name for name in node.basenames if not name.startswith(("_", "Base"))]
    if bases:
        yield "Subclass of " + ", ".join(f"`{base}`" for base in bases) + "."
    members: dict[str, Any] = {}
    attributes: set[str] = set()
    for base in reversed(node.mro()):
        if base.root().name.startswith("chubby"):
            members |= python_members(base)
            attributes.update(name for name in base.instance_attrs if name[0] != "_")
    if node.name in ("Client", "FencedFile"):  # other objects are created by a Client
        yield python_function(node.name, members["__init__"])
        yield docstring(members["__init__"])
    for method, use in {"__enter__": "with", "__aenter__": "async with",
                        "__iter__": "for", "__aiter__": "async for"}.items():
        if method in members and f"__a{method[2:]}" not in members:
            yield f"Supports `{use}`."
    public = {name: member for name, member in members.items() if name[0] != "_"}
    fields = [member.statement().as_string() for member in public.values()
              if isinstance(member, astroid.nodes.AssignName)]
    if fields:
        yield code_block("\n".join(dict.fromkeys(fields)), "python")
    if attributes := attributes.difference(public):
        yield "Attributes: " + ", ".join(f"`{name}`" for name in sorted(attributes)) + "."
    for name, member in sorted(public.items()):
        if isinstance(member, astroid.nodes.FunctionDef):
            yield from (heading(3, f"{node.name}.{name}"), python_function(name, member),
                        docstring(member))


def python(site: Site, name: str) -> Iterator[str]:
    """Uses astroid: importing the package, as pydoc and Sphinx do, needs the C library."""
    sys.path.insert(0, str(site.root / "libchubby/python"))
    module = astroid.MANAGER.ast_from_module_name(name)
    yield "For an introduction, see the [Python guide](../python.md)."
    yield docstring(module)
    for export in sorted(module.wildcard_import_names()):
        node = module[export]
        if "__all__" in module.locals and isinstance(node, astroid.nodes.ImportFrom):
            node = node.do_import_module()[node.real_name(export)]
        if isinstance(node, astroid.nodes.ClassDef):
            yield from (heading(2, export), docstring(node), *python_class(node))
        elif isinstance(node, astroid.nodes.FunctionDef):
            yield from (heading(2, export), python_function(export, node), docstring(node))


def go(site: Site, directory: str) -> Iterator[str]:
    """Reads a copy without requirements, so that any Go release works and downloads nothing."""
    copy = site.stage.parent / "go-packages" / directory.replace("/", "-")
    copy.mkdir(parents=True)
    (copy / "go.mod").write_text("module reference\n", encoding="utf-8")
    for source in (site.root / directory).glob("*.go"):
        shutil.copy(source, copy)
    text = run("go", "doc", "-all", ".", cwd=copy, GO111MODULE="on", GOPROXY="off", GOWORK="off",
               GOTOOLCHAIN="local", GOFLAGS="", GOCACHE=str(site.stage.parent / "go-cache"))
    overview, *sections = re.split(r"(?m)^(CONSTANTS|VARIABLES|FUNCTIONS|TYPES)$", text)
    yield "For an introduction, see the [Go guide](../project/libchubby/go/index.md)."
    yield re.sub(r"(?m)^&#35; ", "## ", prose(re.sub(r"^package .*", "", overview), "go"))
    for title, section in zip(sections[::2], sections[1::2]):
        yield f"## {title.capitalize()}"
        for item in re.split(r"(?m)^(?=(?:func|type|const|var) )", section)[1:]:
            declaration, indent, comment = item.partition("\n    ")
            if named := re.match(r"(?:func|type) (?:\((?:\w+ )?\*?(\w+)[^)]*\) )?(\w+)", item):
                yield heading(3, ".".join(filter(None, named.groups())))
            yield from (code_block(declaration, "go"), prose(indent + comment, "go"))


def java(site: Site) -> Iterator[str]:
    """Runs without Maven's dependencies, whose types therefore appear as plain names."""
    out = site.stage / "api/javadoc"
    run("javadoc", "-J-XX:TieredStopAtLevel=1", "-quiet", "-notimestamp", "-nohelp", "-public",
        "--ignore-source-errors", "-Xdoclint:none", "-encoding", "UTF-8", "-d", out,
        "-header", '<a href="{@docRoot}/../java.html">chubby manual</a>',
        *sorted(site.root.glob("libchubby/java/*/src/main/java/**/*.java")), cwd=site.root)
    yield ("Select a class below, or browse the [Javadoc](javadoc/index.html). For an "
           "introduction, see the [Java guide](../project/libchubby/java/index.md).")
    listing = (out / "type-search-index.js").read_text("utf-8")
    rows = ["| Class | Description |", "| --- | --- |"]
    for entry in json.loads(listing[listing.index("["):listing.rindex("]") + 1]):
        if "p" not in entry:
            continue
        package, name = entry["p"], entry["l"]
        url = f"javadoc/{package.replace('.', '/')}/{name}.html"
        tree = lxml.html.parse(str(out.parent / url))
        about = tree.xpath("normalize-space(//*[@id='class-description']//div[@class='block'])")
        summary = html.escape(re.split(r"(?<=\.) ", about)[0])
        rows.append(f"| [`{package}.{name}`]({url}) | {summary} |")
        site.index(f"api/{url}", f"{name} (Java)", about)
        for member in tree.xpath("//section[@class='detail'][@id]"):
            site.index(f"api/{url}#{member.get('id')}", f"{name}.{member.xpath('string(h3)')}",
                       member.xpath("string(.//div[@class='block'])"))
    yield "\n".join(rows)


class ProtocolFile:
    """Formats one file descriptor. protoc locates a comment by a path of field numbers."""

    def __init__(self, file: Any) -> None:
        self.file = file
        self.comments = {tuple(at.path): at.leading_comments + at.trailing_comments
                         for at in file.source_code_info.location}

    def comment(self, *path: int) -> str:
        return prose(self.comments.get(path, ""))

    def table(self, header: str, rows: list[str], *path: int) -> str:
        lines = [f"| {header} | Description |", "| --- " * (header.count("|") + 2) + "|"]
        for i, row in enumerate(rows):
            comment = " ".join(self.comment(*path, i).split()).replace("|", r"\|")
            lines.append(f"| {row} | {comment} |")
        return "\n".join(lines) if rows else "This message has no fields."

    @staticmethod
    def link(type_name: str) -> str:
        name = type_name.removeprefix(".chubby.v1.")
        return f"`{name[1:]}`" if name == type_name else f"[`{name}`](#{name})"

    def enums(self, enums: Any, scope: str, *path: int) -> Iterator[str]:
        for i, enum in enumerate(enums):
            rows = [f"`{value.name}` | {value.number}" for value in enum.value]
            yield from (heading(3, scope + enum.name), self.comment(*path, i),
                        self.table("Value | Number", rows, *path, i, enum.VALUE_FIELD_NUMBER))

    def messages(self, messages: Any, scope: str, *path: int) -> Iterator[str]:
        for i, message in enumerate(messages):
            name, at, rows = scope + message.name, (*path, i), []
            for field in message.field:
                kind = (self.link(field.type_name) if field.type_name
                        else field.Type.Name(field.type).removeprefix("TYPE_").lower())
                if field.label == field.LABEL_REPEATED:
                    kind = f"repeated {kind}"
                elif field.proto3_optional:
                    kind = f"optional {kind}"
                elif field.HasField("oneof_index"):
                    kind += f" (oneof `{message.oneof_decl[field.oneof_index].name}`)"
                rows.append(f"`{field.name}` | {field.number} | {kind}")
            yield from (heading(3, name), self.comment(*at),
                        self.table("Field | Number | Type", rows, *at, message.FIELD_FIELD_NUMBER))
            yield from self.enums(message.enum_type, f"{name}.", *at,
                                  message.ENUM_TYPE_FIELD_NUMBER)
            yield from self.messages(message.nested_type, f"{name}.", *at,
                                     message.NESTED_TYPE_FIELD_NUMBER)

    def blocks(self) -> Iterator[str]:
        file = self.file
        yield from (f"## {file.name}", self.comment(file.SYNTAX_FIELD_NUMBER))
        for i, service in enumerate(file.service):
            yield self.comment(file.SERVICE_FIELD_NUMBER, i)
            for j, method in enumerate(service.method):
                yield heading(3, f"{service.name}.{method.name}")
                yield (f"{'stream ' * method.client_streaming}{self.link(method.input_type)} → "
                       f"{'stream ' * method.server_streaming}{self.link(method.output_type)}")
                yield self.comment(file.SERVICE_FIELD_NUMBER, i, service.METHOD_FIELD_NUMBER, j)
        yield f"## Types in {file.name}"
        yield from self.messages(file.message_type, "", file.MESSAGE_TYPE_FIELD_NUMBER)
        yield from self.enums(file.enum_type, "", file.ENUM_TYPE_FIELD_NUMBER)


def protocol(site: Site) -> Iterator[str]:
    proto, descriptors = site.root / "proto", site.stage.parent / "descriptors"
    run("protoc", f"-I{proto}", "--include_source_info", f"--descriptor_set_out={descriptors}",
        *sorted(proto.glob("chubby/v1/*.proto")), cwd=proto)
    yield "To write a client, start with the [gRPC guide](../any-language.md)."
    for file in descriptor_pb2.FileDescriptorSet.FromString(descriptors.read_bytes()).file:
        yield from ProtocolFile(file).blocks()
