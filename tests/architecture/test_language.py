"""Names and prose use the terms of docs/reference/glossary.md, and each class has a name of its own."""

import ast
import io
import re
import tokenize
from collections import Counter
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[2]
PRODUCT: Final = [path for top in ("helios_desktop", "server", "resources") for path in (ROOT / top).rglob("*.py")]
PAGES: Final = [ROOT / "README.md", *(ROOT / "docs").rglob("*.md")]
PRIVATE_WORDS: Final = re.compile(
    r"\b(told|tells?|telling|heard|hears?|unheard|nobody|anew|whom|(in|out of) reach|stands? still|all the same)\b",
    re.IGNORECASE,
)
"""Words of version 0.1 for what has a standard term: reported, received, unknown, again, unreachable."""
AWKWARD_PHRASES: Final = re.compile(
    r"How it came to this|From here on, the cluster|reports that it runs|Leave blank not to|get space again|All slow:"
    r"|not pushed, but inferred|See the status bar|for an unknown time|from its election on|[Dd]emo gateway"
)
"""What users were once shown, and no engineer would say."""
COLUMN: Final = "told"
"""A column of recordings, whose name cannot change."""
_NAMES: Final = "(told|tells?|heard|hears?|anew|unheard|untold|nobody|whom)"
PRIVATE_NAME: Final = re.compile(rf"(^|_){_NAMES}(_|$)", re.IGNORECASE)
ANYTHING_PRIVATE: Final = re.compile(rf"(\b|_){_NAMES}(\b|_)|{PRIVATE_WORDS.pattern}", re.IGNORECASE)
"""Finds quickly which modules can have a private word."""
SENTENCE: Final = re.compile(r"[^`]* [^`]*[.?]")


def private_prose(source: str) -> list[str]:
    """Return the private words in the comments and strings of a module."""
    kinds = {tokenize.COMMENT, tokenize.STRING, getattr(tokenize, "FSTRING_MIDDLE", tokenize.STRING)}
    tokens = tokenize.generate_tokens(io.StringIO(source).readline)
    return [word[0] for token in tokens if token.type in kinds for word in PRIVATE_WORDS.finditer(token.string)]


def private_names(source: str) -> list[str]:
    """Return the private words in the names of classes, functions, parameters and variables."""
    names = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            names.append(node.name)
        elif isinstance(node, ast.arg):
            names.append(node.arg)
        elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            names.append(node.id)
    return [name for name in names if PRIVATE_NAME.search(name)]


def test_planted_private_words_are_found() -> None:
    planted = 'def tell(told):\n    """Whom nobody heard."""\n    untold_s = 1  # anew\n'
    assert ANYTHING_PRIVATE.search("untold_s")
    assert private_names(planted) == ["tell", "told", "untold_s"]
    assert private_prose(planted) == ["Whom", "nobody", "heard", "anew"]


def test_product_uses_standard_terms() -> None:
    assert len(PRODUCT) > 100
    found = {}
    for path in PRODUCT:
        source = path.read_text("utf-8")
        words = [*private_names(source), *private_prose(source)] if ANYTHING_PRIVATE.search(source) else []
        if "journal" in path.parts:
            words = [word for word in words if word != COLUMN]
        if words:
            found[str(path.relative_to(ROOT))] = words
    assert found == {}


def test_docs_use_standard_terms() -> None:
    assert len(PAGES) > 15
    found = {path.name: PRIVATE_WORDS.findall(path.read_text("utf-8").replace(f"`{COLUMN}`", "")) for path in PAGES}
    assert {name: words for name, words in found.items() if words} == {}


def test_texts_for_users_contain_no_awkward_phrases() -> None:
    found: list[str] = []
    for path in PRODUCT:
        if AWKWARD_PHRASES.search(source := path.read_text("utf-8")):
            nodes = list(ast.walk(ast.parse(source)))
            docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
            texts = (str(node.value) for node in nodes if isinstance(node, ast.Constant) and node not in docstrings)
            found += filter(AWKWARD_PHRASES.search, texts)
    assert found == []


def test_class_names_are_unique() -> None:
    names = Counter(
        node.name
        for path in PRODUCT
        for node in ast.walk(ast.parse(path.read_text("utf-8")))
        if isinstance(node, ast.ClassDef)
    )
    assert len(names) > 300
    assert [name for name, count in names.items() if count > 1] == []


def test_texts_for_users_contain_no_class_names() -> None:
    classes, texts = set(), []
    for path in PRODUCT:
        nodes = list(ast.walk(ast.parse(path.read_text("utf-8"))))
        docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
        for node in nodes:
            if isinstance(node, ast.ClassDef) and re.search("[a-z][A-Z]", node.name):
                classes.add(node.name)
            elif isinstance(node, ast.Constant) and node not in docstrings and SENTENCE.fullmatch(str(node.value)):
                texts.append(str(node.value))
    assert len(texts) > 300
    assert {word for text in texts for word in re.findall(r"\w+", text)} & classes == set()
