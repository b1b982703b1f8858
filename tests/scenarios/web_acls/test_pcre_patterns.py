"""A pattern means what it means in libpcre, or is rejected by name."""

import random

import pytest
from botocore.exceptions import ClientError

import pcre
from acl_rules import BLOCK, listed, matching, protected_api
from conftest import TOOLS

LIBRARY = TOOLS / "pcre/lib/libpcre.so"
#: Patterns that the crate `regex` rejects or reads differently, each with a text that it matches.
KNOWN = {
    r"\${jndi:": "${jndi:",
    "{{.*}}": "{{a}}",
    r"^[\w-.]+$": "a-b.c",
    r"[[\]]": "[",
    r"\Qa.b\E": "a.b",
    r"a\0": "a\0",
    "[;&&|]": "a;b",
    r"\.php$": "a.php\n",
    r"a\vb": "a\nb",
    r"^(\d+(\.|$)){2}": "1.2\n",
}


@pytest.fixture(scope="module")
def rejection(one):
    client = one.client("wafv2")

    def check(pattern):
        try:
            client.check_capacity(
                Scope="REGIONAL", Rules=listed({"r": (matching("Body", pattern), BLOCK)})
            )
        except ClientError as error:
            return str(error)

    return check


@pytest.mark.skipif(not LIBRARY.exists(), reason="tests/fetch-tools has not installed libpcre")
@pytest.mark.parametrize("count", [150, pytest.param(400, marks=pytest.mark.long)])
@pytest.mark.parametrize("is_utf", [False, True])
def test_random_patterns_match_as_in_libpcre(one, backend, rejection, is_utf, count):
    dice, library = random.Random(is_utf), pcre.Library(LIBRARY)
    atoms = pcre.ATOMS + is_utf * r" é É \pL \P{Lu} [^é-ü]"
    patterns = [*KNOWN, *(pcre.pattern(dice, atoms) for _ in range(count))]
    # A character above 255 selects UTF-8 mode.
    patterns = [is_utf * r"\x{100}|" + it for it in patterns if it.strip()]
    texts = [*KNOWN.values(), *(pcre.text(dice) for _ in range(100))]
    valid = {it: found for it in patterns if (found := library.matches(it, texts, is_utf))}
    errors = {it: error for it in valid if (error := rejection(it))}
    assert all("are not supported" in it for it in errors.values()), errors
    assert len(errors) < len(valid) / 20 and not errors.keys() & KNOWN.keys()
    accepted = [it for it in valid if it not in errors]
    # The backend accepts 100 headers.
    for start in range(0, len(accepted), 80):
        part = dict(enumerate(accepted[start : start + 80]))
        mark = lambda n: {"CustomRequestHandling": {"InsertHeaders": [{"Name": n, "Value": "1"}]}}
        rules = {
            f"r{n}": (matching("Body", it), {"Count": mark(f"r{n}")}) for n, it in part.items()
        }
        api, _ = protected_api([one], backend, rules)
        for index, text in enumerate(texts):
            seen = api.ask("POST /", body=text.encode()).text.lower()
            found = {it for n, it in part.items() if f'"x-amzn-waf-r{n}"' in seen}
            assert found == {it for it in part.values() if valid[it][index]}, repr(text)


def test_other_constructs_are_rejected_by_name(rejection):
    for pattern, name in {
        "a++a": "possessive quantifiers",
        "a(?!b)": "lookahead",
        "(?>a)": "atomic groups",
        "a(?R)": "subroutine calls",
        r"(a)\1": "backreferences",
        r"a\Rb": r"\R",
        r"a$\n": "after $",
        "(?m)^$": "multiline anchors",
        "(a": "unclosed",
        "(" * 251 + ")" * 251: "too deeply",
    }.items():
        assert name in rejection(pattern)
    assert rejection("(" * 250 + "a" + ")" * 250) is None
