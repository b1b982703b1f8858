//! Cases for Markdown, including hostile input.

use super::*;

fn rendered(text: &str) -> String {
    let html = markdown(text, 2).0;
    let inner =
        html.strip_prefix("<div class=\"ref-prose\">").and_then(|it| it.strip_suffix("</div>"));
    inner.expect("a wrapper").replace(" rel=\"noreferrer\"", "")
}

#[test]
fn markdown_becomes_html() {
    for (text, expected) in [
        (
            "*a* **b** ~~c~~ `<d>`",
            "<p><em>a</em> <strong>b</strong> <del>c</del> <code>&lt;d&gt;</code></p>",
        ),
        ("3. a", "<ol start=\"3\"><li>a</li></ol>"),
        (
            "- [x] a",
            "<ul><li><input type=\"checkbox\" disabled checked aria-label=\"Done\"> a</li></ul>",
        ),
        ("### a\n###### b\n# c\n### d", "<h2>a</h2><h3>b</h3><h2>c</h2><h3>d</h3>"),
        ("<script>x</script>", "<p>&lt;script&gt;x&lt;/script&gt;</p>"),
        ("a <b onclick=x>", "<p>a &lt;b onclick=x&gt;</p>"),
        ("[a](HTTPS://b/?c=\"&d)", "<p><a href=\"HTTPS://b/?c=&quot;&amp;d\">a</a></p>"),
        ("[a](../b:c) [d](#e)", "<p><a href=\"../b:c\">a</a> <a href=\"#e\">d</a></p>"),
        ("<a@b.example>", "<p><a href=\"mailto:a@b.example\">a@b.example</a></p>"),
        ("![a](https://b/c.png)", "<p><a href=\"https://b/c.png\">a</a></p>"),
        ("[![a](https://b/c.png)](/d)", "<p><a href=\"/d\">a</a></p>"),
        (
            "![a](data:image/png;base64,AA==)",
            "<p><img src=\"data:image/png;base64,AA==\" alt=\"a\"></p>",
        ),
        (
            "|a|b|\n|-|-:|\n|1|2|",
            "<div class=\"ref-table\" tabindex=\"0\"><table><thead><tr><th>a</th>\
             <th class=\"ref-right\">b</th></tr></thead><tr><td>1</td>\
             <td class=\"ref-right\">2</td></tr></table></div>",
        ),
        (
            "```json\n{\"a\": \"<\\\"\", \"b\": 1}\n```",
            "<pre class=\"ref-code\" tabindex=\"0\"><code>{<span class=\"k\">&quot;a&quot;</span>: \
             <span class=\"s\">&quot;&lt;\\&quot;&quot;</span>, <span class=\"k\">&quot;b&quot;</span>: \
             <span class=\"n\">1</span>}</code></pre>",
        ),
    ] {
        assert_eq!(rendered(text), expected, "{text}");
    }
}

#[test]
fn unsafe_urls_become_text() {
    for text in [
        "[a](javascript:x)",
        "[a](JaVaScRiPt:x)",
        "[a](java&#115;cript&colon;x)",
        "[a](java&#9;script:x)",
        "[a](&#1;javascript:x)",
        "[a](< javascript:x>)",
        "[a]\n\n[a]: vbscript:x",
        "<javascript:x>",
        "[a](data:text/html,x)",
        "[a](data:image/png;base64,AA==)",
        "![a](data:image/svg+xml;base64,AA==)",
        "![a](javascript:x)",
    ] {
        let html = rendered(text);
        assert!(!html.contains("<a") && !html.contains("<img"), "{text}: {html}");
    }
}

#[test]
fn nesting_and_size_are_bounded() {
    let deep = rendered(&format!("{} a", ">".repeat(10_000)));
    assert_eq!(deep.matches("<blockquote>").count(), MAX_NESTING);
    assert_eq!(deep.matches("</blockquote>").count(), MAX_NESTING);
    let table = format!("{}\n{}\n{}", "|a".repeat(500), "|-:".repeat(500), "|a\n".repeat(500));
    let html = rendered(&table);
    assert!(html.len() < MAX_OUTPUT + 200 && html.contains("</table></div><p class=\"ref-note\">"));
}

#[test]
fn plain_text_has_no_markup() {
    assert_eq!(plain_text("# A\n\nun*believ*able [b](/c)\n- `d`\n- e"), "A unbelievable b d e");
}

#[test]
fn headings_of_a_page_have_unique_ids() {
    let html =
        markdown_page("# *Get* a `key`!\n# É\"\n# é\n# é-1\n# Content\n# ?", 2, &["content"]).0;
    let ids: Vec<_> = html.split('"').skip(3).step_by(2).collect();
    assert_eq!(ids, ["get-a-key", "é", "é-1", "é-1-1", "content-1", "-1"]);
}

#[test]
fn files_are_read_as_people_save_them() {
    for start in [
        "\u{feff}",
        "---\ntitle: Start\nsidebar_position: 1\n---\n",
        "\u{feff}---\n# comment\ntags:\n  - x\n\n...\n\n",
        "---\n---\n",
        "<!-- license -->\n---\ntitle: Start\n---\n",
        "+++\ntitle = \"Start\"\n+++\n",
        "<!-- note\n\nto self -->\n",
        "<!--><!-- note -->\n",
    ] {
        for newline in ["\n", "\r\n"] {
            let text =
                format!("{start}# A\n\nb<!-- note\nto self -->c\n\nd").replace('\n', newline);
            assert_eq!(rendered(&text), "<h2>A</h2><p>bc</p><p>d</p>", "{text:?}");
            assert_eq!((&*plain_text(&text), &*summary(&text)), ("A bc d", "bc"), "{text:?}");
        }
    }
}

#[test]
fn text_that_only_resembles_a_note_is_kept() {
    for text in [
        "---\nkept between rules\n\n---",
        "---\n# kept\n---",
        "---\nkept: no end",
        "---\nWarning: keys expire.\n\nThis is kept.\n\n---",
        "a\n\n---\nkept: b\n---",
        "`<!-- kept -->`",
        "```\n<!-- kept -->\n```",
        "<!-- a --> kept",
    ] {
        assert!(rendered(text).contains("kept"), "{text}");
    }
}

#[test]
fn images_and_links_to_files_are_unresolved() {
    let text = "![a](https://b/a.png) [c](auth.md) [d](#e) [f](/g) [h](https://i) <j@k.example>";
    assert_eq!(unresolved_targets(text), ["https://b/a.png", "auth.md"]);
}

#[test]
fn a_summary_skips_badges() {
    assert_eq!(summary("[![ci](a.svg)](b) ![c](d.svg)\n\nSells tea."), "Sells tea.");
}
