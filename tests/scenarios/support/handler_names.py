"""Finds the input members that an operation's handler names, by following calls in its source.

Names are resolved without types, so the result can include a member that only a similar handler
reads. A member that is missing from the result is certainly not read by name.
"""

import functools
import re
from dataclasses import dataclass

from constraint_table import SOURCE, folder_of

TOKEN = re.compile(r"""//[^\n]*|r#".*?"#|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])'|\w+|::|\S""", re.DOTALL)
ITEMS = {"fn", "const", "static", "struct"}
#: Functions whose first argument is a member of the response.
WRITERS = {"set", "some", "some_map", "unless_empty", "insert"}
#: Code that reads input for several services.
SHARED = [
    "control/apigateway/*.rs",
    "control/frame/wire/page.rs",
    "control/frame/wire/patch.rs",
    "control/frame/wire/typed.rs",
]
FOLDERS = {
    "apigateway": [
        "control/apigateway/apigateway/*.rs",
        "control/apigateway/apigateway/merge/*.rs",
        "control/apigateway/definition/integrations.rs",
    ],
    "apigatewayv2": [
        "control/apigateway/apigatewayv2/**/*.rs",
        "control/apigateway/apigateway/tag*.rs",
        "control/apigateway/definition/cors.rs",
    ],
    "cloudformation": [
        "stacks/cloudformation/operations/**/*.rs",
        "stacks/cloudformation/*.rs",
        "control/frame/wire/query/mod.rs",
    ],
    "cloudwatch": ["control/services/cloudwatch/*.rs", "telemetry/cloudwatch/**/*.rs"],
    "iam": ["control/services/iam/*.rs", "control/frame/wire/query/mod.rs"],
    "sts": ["control/services/sts/*.rs", "control/services/iam/tags.rs"],
}


@dataclass(frozen=True, eq=False)
class Item:
    """A function, a constant, or a structure that is deserialized."""

    module: str
    #: The identifiers in the `use` declarations of its file.
    imports: set
    #: The type whose `impl` block has it.
    owner: str
    tokens: list

    def windows(self, size):
        return zip(*(self.tokens[skip:] for skip in range(size)), strict=False)

    @property
    def is_method(self):
        return self.tokens[0] == "fn" and "self" in self.tokens[: self.tokens.index(")")]


def end_of(tokens, at, last):
    """The position after the first token of `last` that is outside all brackets."""
    depth = 0
    for position in range(at, len(tokens)):
        depth += (tokens[position] in "{([") - (tokens[position] in "})]")
        if depth == 0 and tokens[position] in last:
            break
    return position + 1


def items_of(path):
    source = path.read_text().partition("#[cfg(test)]\nmod tests {")[0]
    imports = set(re.findall(r"\w+", "".join(re.findall(r"^use [^;]+;", source, re.MULTILINE))))
    tokens = [it for it in TOKEN.findall(source) if not it.startswith("//")]
    module = path.parent.name if path.stem == "mod" else path.stem
    at, previous, owner, owner_end = 0, 0, "", 0
    while at < len(tokens) - 1:
        kind, name = tokens[at : at + 2]
        if kind == "impl":
            head = " ".join(tokens[at : tokens.index("{", at)])
            owner = re.search(r"[A-Z]\w+", head.rpartition(" for ")[2] + " Any")[0]
            owner_end = end_of(tokens, at, "}")
        if kind not in ITEMS or name in ITEMS or not name.isidentifier() or tokens[at - 1] == "'":
            at += 1
            continue
        end = end_of(tokens, at, ";" if kind in ("const", "static") else "};")
        if kind != "struct" or "Deserialize" in tokens[max(previous, at - 40) : at]:
            yield Item(module, imports, owner if at < owner_end else "", tokens[at:end])
        at = previous = end


@functools.cache
def index(service):
    """The items that a service's handlers can use, by name."""
    found = {}
    for pattern in (FOLDERS.get(service) or [f"{folder_of(service)}/**/*.rs"]) + SHARED:
        for path in sorted(SOURCE.glob(pattern)):
            if not {path.stem, path.parent.name} & {"tests", "fuzz"}:
                for item in items_of(path):
                    found.setdefault(item.tokens[1], []).append(item)
    return found


@functools.cache
def uses(service, item):
    """The items that an item may refer to."""
    found = set()
    for qualifier, before, name, after in item.windows(4):
        named = index(service).get(name, [])
        if before == ".":
            named = [it for it in named if it.is_method and after in ("(", "::")]
            if qualifier != "self":
                named = [it for it in named if it.owner != "Target"] or named
        elif before == "::":
            scope = item.owner if qualifier == "Self" else qualifier
            is_relative = scope in ("super", "crate")
            named = [it for it in named if is_relative or scope == (it.owner or it.module)]
        else:
            named = [it for it in named if not it.owner]
            imported = [it for it in named if name in item.imports and it.module in item.imports]
            local = [it for it in named if it.module == item.module]
            named = local or imported or (named if name in item.imports else [])
        found.update(named)
    return found


def normal(name):
    return re.sub("[-_]", "", name).lower()


@functools.cache
def names_in(item):
    """The strings of an item, or the fields of a structure. Members of responses are left out."""
    if item.tokens[0] == "struct":
        return {normal(it.strip('"')) for it in item.tokens[2:]}
    found = set()
    for receiver, _, function, _, token, after in item.windows(6):
        is_written = after == ":" or (function in WRITERS and receiver != "self")
        words = token.strip('"').replace("\\", "").split()
        # A string with several words is a message, unless it is a list of members.
        is_names = len(words) == 1 or all(word[0].isupper() for word in words)
        if token.startswith('"') and is_names and not is_written:
            found.update(normal(it) for word in words for it in re.split("[./=]", word))
    return found


def named_by(service, handler):
    """The normalized names in a handler and in everything that it uses."""
    roots = index(service).get(handler, []) + index(service)["new"]
    reached = {it for it in roots if it.owner == "Target"}
    waiting = list(reached)
    while waiting:
        new = uses(service, waiting.pop()) - reached
        reached |= new
        waiting += new
    names = set().union(*map(names_in, reached))
    # A name such as `TemplateBody` can be built with `format!("{kind}Body")`.
    suffixes = [it[1] for name in names if (it := re.fullmatch(r"{\w*}(\w+)", name))]
    return names | {name + suffix for name in names for suffix in suffixes}
