//! A stored definition keeps its meaning until it is saved again.

use super::*;

#[test]
fn a_definition_without_an_edition_does_not_compile() {
    let resource = web_acl(&[(path("/"), Value::Null)]).with_edition(None);
    let error = check(&resource, &referenced()).expect_err("no edition").to_string();
    assert!(error.contains("review it, and update it"), "{error}");
}

#[test]
fn patterns_have_the_meaning_of_pcre() {
    for (pattern, request) in [("[;&&|]", "/a;b"), (r"\.php$", "/a.php%0A"), (r"a\vb", "/a%0Ab")] {
        let acl = compiled(&[(regex(pattern, &["URL_DECODE"]), Value::Null)]);
        assert_eq!(matches(&acl, &Rates::default(), request), "r0", "{pattern}");
    }
    // PCRE has no such escape.
    let foreign = web_acl(&[(regex(r"\u{61}", &["NONE"]), Value::Null)]);
    assert!(check(&foreign, &referenced()).is_err());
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
