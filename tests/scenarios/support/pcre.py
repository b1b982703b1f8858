"""libpcre as a reference, and random patterns and texts for comparisons with it."""

import ctypes

UTF8 = 0x800
#: Turns off optimizations that change results in some versions.
PLAIN = 0x20000 | 0x4000000
ATOMS = r"""a a b A 1 - _ . . & ; } ] { {a} {,2} # \. \$ \{ \< \> \/ \- \d \D \s \S \w \W
    \h \H \v \V \N \n \n \t \e \0 \012 \141 \x61 \x{62} \xc3 \x \cJ \y \Qa.\E \Q\E \E (?#c)"""
MEMBERS = r"""a b A 1 a-c A-a - - -- && || ~~ [ ] ^ . \] \\ \b \n \d \w \W \s \v \h \0 \12 \8
    \x80-\xff [:alpha:] [:^digit:] [:upper:] [:punct:] \Q]-\E \E"""
ANCHORS = r"^ ^ $ $ $ \A \z \Z \b \B \G (?i) (?s) (?m) (?x) (?-i) | |"
GROUPS = ["(", "(", "(?:", "(?:", "(?i:", "(?sm:", "(?x:", "(?|"]
QUANTIFIERS = [""] * 12 + ["*", "+", "?", "*?", "+?", "{2}", "{0,1}", "{1,}", "{2,3}"]


class Library:
    def __init__(self, path):
        self.library = ctypes.CDLL(str(path))
        self.library.pcre_compile.restype = ctypes.c_void_p

    def matches(self, pattern, texts, is_utf=False):
        """Whether the pattern matches each text, or `None` if it is invalid."""
        error = ctypes.byref(ctypes.c_char_p()), ctypes.byref(ctypes.c_int())
        code = self.library.pcre_compile(pattern.encode(), PLAIN | UTF8 * is_utf, *error, None)
        if not code:
            return None
        run = self.library.pcre_exec
        texts = [text.encode() for text in texts]
        return [run(ctypes.c_void_p(code), None, it, len(it), 0, 0, None, 0) >= 0 for it in texts]


def pattern(random, atoms=ATOMS, depth=2):
    parts = []
    for _ in range(random.randint(1, 4)):
        kind = random.random()
        if kind < 0.25:
            parts.append(random.choice(ANCHORS.split()))
            continue
        if kind < 0.45:
            members = "".join(random.choices([" ", *MEMBERS.split()], k=random.randint(1, 3)))
            parts.append(f"[{random.choice(['', '', '^'])}{members}]")
        elif kind < 0.6 and depth:
            parts.append(f"{random.choice(GROUPS)}{pattern(random, atoms, depth - 1)})")
        else:
            parts.append(random.choice([" ", *atoms.split()]))
        parts.append(random.choice(QUANTIFIERS))
    return "".join(parts)


def text(random):
    return "".join(random.choices("aaabbAB1-_.&;|[]{}< \n\n\n\t\x0b\0éÉ", k=random.randint(1, 4)))
