"""A hook of MkDocs: turns a page into HTML by GitHub's rules, so that one text serves both.

The parser of MkDocs has other rules. It needs four blanks before a nested list and an empty line before any
list, and it shows the backslash of an escaped bar in a table. So markdown-it takes its place.
"""

import html
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pygments
from markdown.extensions.toc import nest_toc_tokens
from markdown_it import MarkdownIt
from markdown_it.token import Token
from mkdocs.structure.toc import get_toc
from pygments.formatters import HtmlFormatter
from pygments.lexers import get_lexer_by_name
from pygments.util import ClassNotFound

from check_docs import anchor_of

TOC_LEVEL_MAX = 3


def render_code(renderer: Any, tokens: list[Token], index: int, options: Any, environment: Any) -> str:
    block = tokens[index]
    try:
        lexer = get_lexer_by_name(block.info.strip(), startinline=True)  # PHP without its opening tag
        code = pygments.highlight(block.content, lexer, HtmlFormatter(nowrap=True))
    except ClassNotFound:
        code = html.escape(block.content)
    return f'<div class="highlight"><pre><code>{code}</code></pre></div>\n'


def render_inline_code(renderer: Any, tokens: list[Token], index: int, options: Any, environment: Any) -> str:
    """Marks a single word for torc.css, since a browser would break --memory after a hyphen."""
    code = tokens[index].content
    opening = "<code>" if " " in code else '<code class="word">'
    return f"{opening}{html.escape(code)}</code>"


def github_parser() -> MarkdownIt:
    parser = MarkdownIt("commonmark").enable(["table", "strikethrough"])
    parser.add_render_rule("fence", render_code)
    parser.add_render_rule("code_block", render_code)
    parser.add_render_rule("code_inline", render_inline_code)
    return parser


PARSER = github_parser()


def inline_tokens(tokens: list[Token]) -> Iterator[Token]:
    for token in tokens:
        yield from token.children or []


def local_targets(tokens: list[Token]) -> Iterator[str]:
    """The paths of the files that these tokens link to or show, as the page writes them."""
    for token in inline_tokens(tokens):
        target = urlsplit(token.attrGet("href") or token.attrGet("src") or "")
        if target.path and not target.scheme and not target.netloc:
            yield target.path


def plain_text(inline: Token) -> str:
    return "".join(child.content for child in inline.children if child.type in ("text", "code_inline"))


def link_to_built_pages(tokens: list[Token]) -> None:
    for token in inline_tokens(tokens):
        target = urlsplit(token.attrGet("href") or "")
        if target.path.endswith(".md") and not target.scheme and not target.netloc:
            path = re.sub(r"(^|/)README\.md$", r"\1index.md", target.path).removesuffix(".md") + ".html"
            token.attrSet("href", target._replace(path=path).geturl())


def add_anchors(tokens: list[Token]) -> list[dict[str, Any]]:
    """Returns the headings for the table of contents."""
    headings: list[dict[str, Any]] = []
    taken: set[str] = set()
    for opening, inline in zip(tokens, tokens[1:]):
        if opening.type != "heading_open":
            continue
        text = plain_text(inline)
        anchor = anchor_of(text, taken)
        taken.add(anchor)
        opening.attrSet("id", anchor)
        link = f'<a class="headerlink" href="#{anchor}" title="Link to this section"></a>'
        inline.children.append(Token("html_inline", "", 0, content=link))
        headings.append({"level": int(opening.tag[1]), "id": anchor, "name": html.escape(text, quote=False)})
    return [heading for heading in headings if heading["level"] <= TOC_LEVEL_MAX]


def on_page_markdown(markdown: str, **_: Any) -> str:
    """Leaves nothing for the parser of MkDocs."""
    return ""


def on_page_content(content: str, page: Any, **_: Any) -> str:
    tokens = PARSER.parse(Path(page.file.abs_src_path).read_text(encoding="utf-8"))
    link_to_built_pages(tokens)
    page.toc = get_toc(nest_toc_tokens(add_anchors(tokens)))
    return PARSER.renderer.render(tokens, PARSER.options, {})
