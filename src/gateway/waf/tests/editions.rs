//! A stored definition keeps its meaning until it is saved again.

use super::detection::{injection, managed};
use super::*;

fn stored_by_0_3(all: &[(Value, Value)]) -> WebAcl {
    let resource = web_acl(all).with_edition(None);
    WebAcl::compile(&resource, &referenced(), &Arc::default()).expect("a valid web ACL")
}

#[test]
fn skipped_rules_and_their_dependents_only_count() {
    let sql = injection("Sqli", json!({"QueryString": {}}), "NONE", None);
    let acl = stored_by_0_3(&[
        (sql, json!({"Action": {"Allow": {}}, "RuleLabels": [{"Name": "sql"}]})),
        managed("AdminProtection", "None", json!({})),
        (not(label("LABEL", "sql")), Value::Null),
        (label("NAMESPACE", "admin-protection:"), Value::Null),
        (path("/"), Value::Null),
    ]);
    assert_eq!(acl.unenforced.iter().filter(|it| it.counts).count(), 4);
    assert_eq!(matches(&acl, &Rates::default(), "/?a'--"), "r0 r4");
    assert_eq!(matches(&acl, &Rates::default(), "/admin"), "r1/AdminProtection_URIPATH r2 r3 r4");
}

#[test]
fn skipped_rules_cannot_invalidate_a_web_acl() {
    let mut all = vec![
        (json!({"XssMatchStatement": {}}), Value::Null),
        managed("SQLi", "None", json!({"Version": "a"})),
    ];
    all.extend(vec![managed("Common", "None", json!({})); 8]);
    let counts = stored_by_0_3(&all).unenforced.into_iter().map(|it| u8::from(it.counts));
    assert_eq!(Vec::from_iter(counts), [0, 0, 1, 1, 1, 1, 1, 1, 1, 0]);
}

#[test]
fn patterns_get_the_meaning_of_pcre_when_they_are_saved() {
    for (pattern, request, before) in [
        ("[;&&|]", "/a;b", ""),
        (r"\.php$", "/a.php%0A", ""),
        (r"a\vb", "/a%0Ab", ""),
        (r"(?i)^/(a|[b-d]+)\.\d", "/C.1", "r0"),
        // PCRE has no such escape.
        (r"\u{61}", "/a", "r0"),
    ] {
        let all = [(regex(pattern, &["URL_DECODE"]), Value::Null)];
        let found = [stored_by_0_3(&all), compiled(&all)]
            .map(|acl| matches(&acl, &Rates::default(), request));
        assert_eq!(found, [before, "r0"], "{pattern}");
        let outdated = crate::outdated_patterns(&web_acl(&all).with_edition(None));
        assert_eq!(outdated, usize::from(before.is_empty()), "{pattern}");
    }
}

#[test]
fn a_geo_label_of_a_skipped_rule_is_unsupported() {
    let geo = |header: Value| {
        let statement = json!({"CountryCodes": ["US"], "ForwardedIPConfig": header});
        json!({"GeoMatchStatement": statement})
    };
    let resource = web_acl(&[
        (geo(Value::Null), Value::Null),
        (
            geo(json!({"HeaderName": "a", "FallbackBehavior": "MATCH"})),
            json!({"Action": {"Captcha": {}}}),
        ),
        (not(label("LABEL", "awswaf:forwardedip:geo:country:US")), Value::Null),
        (not(label("LABEL", "awswaf:clientip:geo:country:US")), Value::Null),
    ]);
    let resource = resource.with_edition(Some(Edition { has_geo: true, ..EDITION }));
    let skipped = check(&resource, &referenced()).expect("a valid web ACL").unenforced;
    assert_eq!(Vec::from_iter(skipped.iter().map(|it| &it.rule)), ["r1", "r2"]);
}
