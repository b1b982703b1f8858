"""Makes a node's responses lose what AWS's lose.

docs/internals/aws/exports.md#losses-of-exports has the sources.
"""

import json

from source_relay import Handler, Relay


def exported(value, name=""):
    """A part of an export, as AWS would write it."""
    if isinstance(value, list):
        if name == "type":
            raise TypeError("AWS fails to export a list of types")
        if name == "required":
            return sorted(value)
        return [None if it == {"type": "null"} else exported(it) for it in value]
    if not isinstance(value, dict):
        return value
    is_lost = lambda key: key == "$schema" or (name == "responseTemplates" and not value[key])
    kept = {key: exported(it, key) for key, it in value.items() if not is_lost(key)}
    return {key: it for key, it in kept.items() if it or key != "responseTemplates"}


def stored(value, name=""):
    """A part of a draft, as AWS stores it: an empty response template is null."""
    if isinstance(value, list):
        return list(map(stored, value))
    if not isinstance(value, dict):
        return value
    is_templates = name == "responseTemplates"
    return {key: (it or None) if is_templates else stored(it, key) for key, it in value.items()}


class Lossy(Handler):
    def forward(self, body):
        status, headers, content = super().forward(body)
        if status == 200 and self.path.startswith("/restapis/"):
            change = exported if "/exports/" in self.path else stored
            try:
                content = json.dumps(change(json.loads(content))).encode()
            except TypeError:
                return 500, {}, b'{"message": "Internal Server Error"}'
        return status, headers, content


def like_aws(node):
    """A relay whose exports are lossy."""
    relay = Relay(node.admin, speed=250)
    relay.RequestHandlerClass = Lossy
    return relay
