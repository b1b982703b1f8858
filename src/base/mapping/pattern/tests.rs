//! Tests expressions from `tests/patterns`, and their limits.

use std::fmt::Write;

use super::*;

/// The text with all matches in brackets.
fn marked(pattern: &str, text: &str) -> Result<String, Error> {
    let pattern = Pattern::part(pattern)?;
    let (mut matches, mut out, mut behind) = (pattern.matches(text), String::new(), 0);
    while let Some((start, end)) = matches.find(&mut { MAX_WORK })? {
        write!(out, "{}[{}]", &text[behind..start], matches.group(0)).expect("written");
        behind = end;
    }
    Ok(out + &text[behind..])
}

#[test]
fn expressions_match_as_in_java() {
    let cases = include_str!("../../../../tests/patterns/cases.tsv");
    let unescaped = |text: &str| text.replace("<LF>", "\n").replace("<CR>", "\r");
    let mut wrong = String::new();
    for case in cases.lines() {
        let columns: Vec<&str> = case.split('\t').collect();
        let [pattern, text, whole, parts] = columns[..] else { panic!("four columns: {case}") };
        let (pattern, text) = (unescaped(pattern), unescaped(text));
        let found = Pattern::whole(&pattern).and_then(|found| found.is_match(&text));
        let found = match (found, marked(&pattern, &text)) {
            (Ok(whole), Ok(parts)) => (whole.to_string(), parts),
            (Err(_), Err(_)) => ("refused".to_owned(), String::new()),
            other => panic!("{pattern}: {other:?}"),
        };
        if found != (whole.to_owned(), unescaped(parts)) {
            writeln!(wrong, "{case}\n    {found:?}").expect("written");
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn what_is_not_available_is_told() {
    for (pattern, expected) in [
        (r"\X", "unsupported escape sequence (character 3)"),
        (r"\p{InGreek}", "unsupported character property (character 12)"),
        (r"a\b{g}", "grapheme cluster boundaries are not supported (character 4)"),
        ("a{b", r"invalid repetition; write `\{` for a literal brace (character 2)"),
        (&"a".repeat(65_537), "the expression is longer than 65536 characters"),
        (
            &r"\pL".repeat(1000),
            "the character classes of the expression have more than 250000 ranges",
        ),
    ] {
        let error = Pattern::whole(pattern).err().map(|error| error.to_string());
        assert_eq!(error.as_deref(), Some(expected), "{pattern}");
    }
    let nested = |depth: usize| format!("{}a{}", "(".repeat(depth), ")".repeat(depth));
    assert!(Pattern::whole(&nested(99)).is_ok());
    assert!(Pattern::whole(&nested(101)).is_err());
}

#[test]
fn no_expression_matches_forever() {
    let long = "a".repeat(1_000_000);
    for (pattern, text) in [
        // Exponentially many ways to match.
        ("(?=a)(a|a)*b", "a".repeat(64)),
        ("(?=a)(a*)*b", "a".repeat(64)),
        // Each position reads the rest of the text.
        ("(?:a(?=.*b))*b|x", format!("{long}b")),
        (r"(a)(?:.*\1)*b", long.clone()),
    ] {
        let pattern = Pattern::whole(pattern).expect("a pattern");
        assert_eq!(pattern.is_match(&text), Err(Error::TooMuchWork), "{pattern:?}");
    }
    // Long texts are fine in themselves.
    let pattern = Pattern::whole("(?!b)(?:a|b)*").expect("a pattern");
    assert_eq!(pattern.is_match(&long[..100_000]), Ok(true));
    assert_eq!(marked("a(?!a)", &long).map(|text| text.len()), Ok(long.len() + 2));
}

#[test]
fn large_counts_match_in_both_syntaxes() {
    // Each matches `unit` repeated from `least` to `most` times.
    for (source, unit, least, most) in [
        ("^.{0,4096}$", "é", 0, 4096),
        ("^.{0,4096}?$", "a", 0, 4096),
        ("^[^<>]{1,2000}$", "🦀", 1, 2000),
        (r"^[\p{L} ]{1,50}$", "ß", 1, 50),
        ("^[ -~]{1,4096}$", "a", 1, 4096),
        ("^.{1,1000000}$", "a", 1, 1_000_000),
        ("^(.|\\n){2,30000}$", "\n", 2, 30_000),
        (r"^(?:\p{L}{1,50},){3,2000}$", "äb,", 3, 2000),
        ("^(?:(?:.{10}){20}){1,30}$", &"é".repeat(200), 1, 30),
        (r"^(?=.{8,4096}$)(?!.*\s)\p{L}+(?<=.{8,4096})$", "é", 8, 4096),
        ("^(?:(?!--).){1,20000}$", "a", 1, 20_000),
        ("^(?:a?){0,2000000000}(?<=^a{1,9})$", "a", 1, 9),
    ] {
        for pattern in [Pattern::whole(source), Pattern::ecma(source, &mut { usize::MAX })] {
            let pattern = pattern.expect(source);
            for count in [least.max(1) - 1, least, most, most + 1] {
                let expected = Ok((least..=most).contains(&count));
                assert_eq!(pattern.is_match(&unit.repeat(count)), expected, "{source} {count}");
            }
        }
    }
}

#[test]
fn a_count_at_the_end_skips_the_start_of_a_long_text() {
    let (start, end) = ("é".repeat(100_000), "é".repeat(4096));
    assert_eq!(marked(".{1,4096}$", &format!("{start}{end}\n")), Ok(format!("{start}[{end}]\n")));
}

#[test]
fn large_counts_fall_back_to_the_linear_engine_within_the_limit() {
    let pattern = Pattern::whole("(?:[a-z]{1,50} ?){1,20}").expect("a pattern");
    assert_eq!(pattern.is_match(&format!("{}!", "a".repeat(100))), Ok(false));
    let pattern = Pattern::part("[a-z]{1,4096}!").expect("a pattern");
    assert_eq!(pattern.is_match(&"a".repeat(1_000_000)), Err(Error::TooMuchWork));
}

#[test]
fn loops_that_prefer_nothing_take_no_steps_from_a_template() {
    let pattern = Pattern::part(r"(?:\w*|\.)+@").expect("a pattern");
    let text = "engineering ann.lee@example.com ".repeat(1000);
    let mut matches = pattern.matches(&text);
    for _ in 0..1000 {
        assert!(matches!(matches.find(&mut 0), Ok(Some(_))));
        assert_eq!(matches.group(0), "ann.lee@");
    }
    assert_eq!(matches.find(&mut 0), Ok(None));
}

#[test]
fn ecma_differs_from_java() {
    for (source, text, expected) in [
        ("^a$", "a\n", false),
        ("^.$", "\r", false),
        ("^.$", "\u{85}", true),
        (r"^\s\s$", "\u{a0}\u{feff}", true),
        (r"^(?=.*\d)", "٣", false),
        (r"^\v$", "\n", false),
        ("^[[a]]$", "[]", true),
        ("^[a&&b]$", "&", true),
        ("^[A-[]$", "B", true),
        ("^[^]$", "\n", true),
        ("[]", "]", false),
        (r"^[\b]\0\cj\u{1F980}$", "\u{8}\0\n🦀", true),
        (r"^\p{Alpha}\p{Script=Greek}\p{Zl}$", "éα\u{2028}", true),
        (r"^(?<first_name>a)\k<first_name>$", "aa", true),
    ] {
        for mut memory in [0, usize::MAX] {
            let pattern = Pattern::ecma(source, &mut memory).expect(source);
            assert_eq!(pattern.is_match(text), Ok(expected), "{source}");
        }
    }
}

#[test]
fn replacements_name_groups() {
    for (pattern, to, expected) in [
        ("(a)(b)", "$2$1", "bac"),
        ("(a)(b)", "$0$0", "ababc"),
        ("(a)(b)", "$12", "a2c"),
        ("(?<first>a)b", "${first}!", "a!c"),
        ("(a)b", r"\$1\\", r"$1\c"),
        ("(a)b", "5$", "5$c"),
        ("(x)?ab", "[$1]", "[]c"),
    ] {
        let pattern = Pattern::part(pattern).expect("a pattern");
        let replacement = Replacement::parse(to, &pattern);
        let mut matches = pattern.matches("abc");
        let found = matches.find(&mut { MAX_WORK }).expect("a match");
        let pieces = replacement.pieces().iter().map(|piece| match piece {
            Piece::Text(text) => text,
            Piece::Group(group) => matches.group(*group),
        });
        let replaced: String = pieces.collect();
        assert_eq!(replaced + &"abc"[found.expect("a match").1..], expected, "{to}");
    }
}
