#include "bench/torc_bench/page.h"

static const char head[] =
    "<!DOCTYPE html>\n"
    "<html lang='en'>\n"
    "<meta charset='utf-8'>\n"
    "<meta name='viewport' content='width=device-width, initial-scale=1'>\n"
    "<meta http-equiv='Content-Security-Policy'\n"
    "      content=\"default-src 'none'; style-src 'unsafe-inline'\">\n"
    "<style>\n"
    ":root { color-scheme: light dark; --faint: #5c6570;\n"
    "        --blue: #0b62c4; --orange: #b85c00; --grey: #7a828c; --red: #cf222e;\n"
    "        --green: #1a7f37; --purple: #a02cb8 }\n"
    "@media (prefers-color-scheme: dark) {\n"
    "  :root { --faint: #a0a8b2; --blue: #58a6ff; --orange: #f0a040; --red: #ff7b72;\n"
    "          --green: #56d364; --purple: #e09cf5 }\n"
    "}\n"
    "body { font: 15px/1.4 system-ui, sans-serif; max-width: 1000px; margin: 24px auto;\n"
    "       padding: 0 16px }\n"
    "h1 { font-size: 22px; overflow-wrap: anywhere }\n"
    "h2 { font-size: 16px; margin: 0 }\n"
    "p, dt { color: var(--faint) }\n"
    "dl { display: flex; flex-wrap: wrap; gap: 12px 44px }\n"
    "dd { margin: 0; font-size: 24px; font-weight: 600 }\n"
    "section { margin: 16px 0; overflow-x: auto }\n"
    "header { display: flex; flex-wrap: wrap; align-items: baseline; gap: 0 20px }\n"
    "header span::before { content: ''; display: inline-block; width: 16px;\n"
    "                      margin: 4px 6px 4px 0; border-top: 3px solid }\n"
    "svg { display: block; min-width: 700px }\n"
    "text { font-size: 12px; fill: var(--faint) }\n"
    "path { fill: none; pointer-events: none }\n"
    "rect { fill: transparent; shape-rendering: crispEdges }\n"
    "rect.failed { fill: #f003 }\n"
    "rect:hover { fill: #8885 }\n"
    ".grid { stroke: #8883 }\n"
    ".line { stroke: currentColor; stroke-width: 1.5 }\n"
    ".colour0 { color: var(--blue) }\n"
    ".colour1 { color: var(--orange) }\n"
    ".colour2 { color: var(--grey) }\n"
    "#errors .colour0 { color: var(--red) }\n"
    ".runs .colour2 { color: var(--green) }\n"
    ".runs .colour3 { color: var(--purple) }\n"
    "table { border-collapse: collapse; font-variant-numeric: tabular-nums }\n"
    "th, td { padding: 2px 0 2px 28px; text-align: right; border-bottom: 1px solid #8883 }\n"
    "td, tbody th { white-space: nowrap }\n"
    "th:first-child { padding-left: 0; text-align: left; font-weight: 400; color: var(--faint) }\n"
    ".warning { color: var(--red); overflow-wrap: anywhere }\n"
    "</style>\n";

void page_begin(FILE *out)
{
    (void)fputs(head, out);
}

void page_print_text(const char *text, FILE *out)
{
    for (; *text != '\0'; text++) {
        switch (*text) {
        case '&': (void)fputs("&amp;", out); break;
        case '<': (void)fputs("&lt;", out); break;
        case '>': (void)fputs("&gt;", out); break;
        default: (void)fputc(*text, out); break;
        }
    }
}

void page_end(const char *version, FILE *out)
{
    (void)fprintf(out, "<p>torc-bench %s</p>\n</html>\n", version);
}
