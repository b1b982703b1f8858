"""Generates the table of input constraints from botocore's models, for all served operations.

As a script, this file writes src/control/frame/constraints/table.json.
`table.rs` in that folder describes the format, and `exceptions.toml` lists where the table differs
from the models. The script also writes src/base/model/waf_shapes.json for `waf_shapes.rs`.
"""

import json
import pathlib
import re
import tomllib

import botocore
import botocore.loaders

SOURCE = pathlib.Path(__file__).parents[3] / "src"
TABLE = SOURCE / "control/frame/constraints/table.json"
WAF_SHAPES = SOURCE / "base/model/waf_shapes.json"
#: The WAFv2 operations whose inputs contain a definition.
WAF_DEFINITIONS = re.compile(
    "(Create|Update)(WebACL|RuleGroup|IPSet|RegexPatternSet)|CheckCapacity"
)
#: The action prefix of each service in the table, by botocore's name. API Gateway V2 and S3 are
#: missing because they report every invalid input in their own words.
PREFIXES = {
    **{name: name for name in ("acm", "apigateway", "cloudformation", "cloudtrail", "cloudwatch")},
    **{name: name for name in ("ecr", "events", "iam", "lambda", "logs", "ssm", "sts")},
    "cognito-identity": "cognito-identity",
    "elbv2": "elasticloadbalancing",
    "wafv2": "wafv2",
    "xray": "xray",
}
ROW = re.compile(r'^ +(\w+): (?:Read|Write|Data)\b(?: [A-Z]+ "([^"]*)")?', re.MULTILINE)
KINDS = {"integer": "integer", "long": "integer", "float": "double", "double": "double"}
KINDS |= {"blob": "blob", "list": "list", "structure": "structure"}
RULES = ("min", "max", "pattern", "enum")
CHILDREN = {"member": "[]", "key": "{key}", "value": "{value}"}


def folder_of(service):
    """The folder of a service's operations, relative to src/."""
    [table] = SOURCE.glob(f"*/*/{service.replace('-', '_')}/operations.rs")
    return table.parent.relative_to(SOURCE)


def table_of(service):
    """The source of a service's table."""
    if service == "cloudformation":
        return (SOURCE / "stacks/cloudformation/operations/table.rs").read_text()
    return (SOURCE / folder_of(service) / "operations.rs").read_text()


def served(service):
    """The operations in a service's table, each with its path, which is empty outside REST."""
    return ROW.findall(table_of(service))


class Exceptions:
    """The entries of exceptions.toml."""

    def __init__(self):
        file = tomllib.loads(TABLE.with_name("exceptions.toml").read_text())
        self.orders = {frozenset(order): order for order in file["enum_orders"]}
        self.entries = [
            (place, re.compile(re.escape(place).replace(r"\*", ".*")), entry)
            for entry in file["exception"]
            for place in entry["places"]
        ]
        self.unused = {place for place, _, _ in self.entries}

    def apply(self, place, node):
        """Changes a node as the entries for its place specify."""
        for text, pattern, entry in self.entries:
            if pattern.fullmatch(place):
                self.unused.discard(text)
                kept = {key: it for key, it in node.items() if key not in entry.get("drop", [])}
                node = kept | entry.get("set", {})
                if "add" in entry:
                    node["members"] |= entry["add"]
        if "enum" in node:
            node["enum"] = self.orders.get(frozenset(node["enum"]), node["enum"])
        return node


def lower_first(name):
    return name[0].lower() + name[1:]


class Service:
    """Turns the inputs of a service's operations into trees of constraints."""

    def __init__(self, name, loader, exceptions):
        self.name, self.exceptions = name, exceptions
        self.model = loader.load_service_model(name, "service-2")

    def input(self, operation):
        """The tree of an operation's input."""
        described = self.model["operations"][operation]
        if "input" not in described:
            return {}
        labels = re.findall(r"{([\w-]+)\+?}", described["http"]["requestUri"])
        tree = self.tree(described["input"], f"{self.name}:{operation}:", ())
        for name, member in tree["members"].items():
            if member.get("from") == "uri":
                member["from"] = {"path": labels.index(member.pop("wire", name))}
            elif self.name == "apigateway" and "from" not in member:
                member["at"] = f"{lower_first(operation)}Input.{name}"
        if self.name == "apigateway":
            # API Gateway validates the body as one member, which precedes the others.
            tree["members"] = dict(sorted(tree["members"].items(), key=lambda it: "from" in it[1]))
        return tree

    def tree(self, reference, place, parents, is_required=False):
        """The tree of a member. `place` addresses it in exceptions.toml."""
        name = reference["shape"]
        shape = self.model["shapes"][name]
        node = {"name": name} | {key: shape[key] for key in (*RULES, "sensitive") if key in shape}
        optional = {
            "kind": KINDS.get(shape["type"]),
            "required": is_required,
            "from": reference.get("location"),
            "wire": reference.get("locationName"),
        }
        node |= {key: value for key, value in optional.items() if value}
        if name not in parents:
            parents, dot = (*parents, name), "" if place.endswith(":") else "."
            for key in CHILDREN.keys() & shape.keys():
                node[key] = self.tree(shape[key], place + CHILDREN[key], parents)
            if "members" in shape:
                required = shape.get("required", [])
                node["members"] = {
                    key: self.tree(member, place + dot + key, parents, key in required)
                    for key, member in shape["members"].items()
                }
        return self.exceptions.apply(place, node)


def inputs():
    """The tree of each served operation, by service, operation and path."""
    loader, exceptions = botocore.loaders.Loader(), Exceptions()
    services = [Service(name, loader, exceptions) for name in sorted(PREFIXES)]
    trees = {
        (service.name, operation, path): service.input(operation)
        for service in services
        for operation, path in served(service.name)
    }
    assert not exceptions.unused, f"exceptions that match no member: {exceptions.unused}"
    return trees


class Shapes:
    """The distinct shapes that have a constraint, by name."""

    def __init__(self):
        self.names = {}

    def add(self, service, node):
        """Adds the shapes of a tree. Returns the name of its root, or None without constraints."""
        row = {key: node[key] for key in (*RULES, "unsupported") if key in node}
        for key in CHILDREN:
            if key in node and (child := self.add(service, node[key])):
                row[key] = child
        if members := [
            it for pair in node.get("members", {}).items() if (it := self.member(service, *pair))
        ]:
            row["members"] = members
        if not row and not node.get("sensitive"):
            return None
        row |= {
            key: node[key] for key in ("kind", "sensitive", "not_null", "blank") if node.get(key)
        }
        if tolerated := [rule for rule in node.get("tolerated", []) if rule in node]:
            row["tolerated"] = tolerated
        text = json.dumps(row, separators=(",", ":"))
        name = f"{service}.{node.get('name', 'Own')}"
        while text not in self.names and name in self.names.values():
            name += "'"
        return self.names.setdefault(text, name)

    def member(self, service, name, node):
        """The row of a structure's member, or None without constraints."""
        row = {"shape": self.add(service, node), "required": node.get("required")}
        if not any(row.values()):
            return None
        wire, at = node.get("wire", name), node.get("at", lower_first(name))
        row = {"name": wire, "at": at != lower_first(wire) and at, "from": node.get("from"), **row}
        return {key: value for key, value in row.items() if value}


def text(trees):
    """The table as it is in the file, with one operation or shape per line."""
    shapes = Shapes()
    operations = [
        f'"{PREFIXES[service]}:{operation}{path}":"{name}"'
        for (service, operation, path), tree in trees.items()
        if (name := shapes.add(service, tree))
    ]
    rows = sorted(f'"{name}":{row}' for row, name in shapes.names.items())
    source = f"the models of botocore {botocore.__version__}, by constraint_table.py"
    operations, rows = ",\n".join(sorted(operations)), ",\n".join(rows)
    return f'{{"source":"{source}",\n"inputs":{{\n{operations}\n}},\n"shapes":{{\n{rows}\n}}}}\n'


def waf_shapes():
    """The structures of WAFv2's definitions as they are in the file, one per line."""
    shapes = botocore.loaders.Loader().load_service_model("wafv2", "service-2")["shapes"]
    structures = {}

    def describe(name):
        shape, kind = shapes[name], shapes[name]["type"]
        if kind in ("list", "map"):
            return {kind: describe(shape["member" if kind == "list" else "value"]["shape"])}
        if kind != "structure":
            return "integer" if kind == "long" else kind
        if name not in structures:
            structures[name] = {}  # Ends the recursion of nested statements.
            structures[name] = {key: describe(it["shape"]) for key, it in shape["members"].items()}
        return {kind: name}

    for operation, _ in served("wafv2"):
        if WAF_DEFINITIONS.fullmatch(operation):
            describe(f"{operation}Request")
    rows = (f'"{name}":{json.dumps(it)}' for name, it in structures.items())
    return "{\n" + ",\n".join(sorted(rows)) + "\n}\n"


if __name__ == "__main__":
    TABLE.write_text(text(inputs()))
    WAF_SHAPES.write_text(waf_shapes())
