//! Managed rule groups, and SQL injection and XSS statements.

use super::*;

pub(super) fn managed(group: &str, result: &str, mut statement: Value) -> (Value, Value) {
    statement["VendorName"] = "AWS".into();
    statement["Name"] = format!("AWSManagedRules{group}RuleSet").into();
    (
        json!({"ManagedRuleGroupStatement": statement}),
        json!({"Action": null, "OverrideAction": {result: {}}}),
    )
}

pub(super) fn injection(kind: &str, field: Value, step: &str, level: Option<&str>) -> Value {
    json!({format!("{kind}MatchStatement"): {
        "FieldToMatch": field, "TextTransformations": steps(&[step]), "SensitivityLevel": level,
    }})
}

#[test]
fn statements_inspect_each_value_of_their_field() {
    let sql = |field: &str, step, level| injection("Sqli", json!({field: {}}), step, level);
    let (cookie, query) =
        (json!({"SingleHeader": {"Name": "Cookie"}}), "/?a=b+c+d+e+f&id=1+or+2%3E1");
    assert_matches(&[
        (sql("QueryString", "URL_DECODE", None), &[query], &["/?a=1&b=O%27Brien&c=2"]),
        (sql("AllQueryArguments", "NONE", None), &["/?a=b'--"], &["/?a=b%27%2D%2D"]),
        (
            sql("Body", "URL_DECODE", None),
            &[r#"/|=["%22","1 or 2>1"]"#],
            &["/|content-type:application/x-www-form-urlencoded|=q=2020+OR+2021"],
        ),
        (sql("UriPath", "URL_DECODE", None), &["/a/b/1%20or%202>1/c"], &["/select/1"]),
        (
            sql("Body", "NONE", Some("LOW")),
            &[r#"/|={"a":1,"b":"1 or 2>1"}"#],
            &["/|=select * from t"],
        ),
        (
            sql("Body", "NONE", Some("HIGH")),
            &["/|=1 or 2>1", "/|=select * from t"],
            &[r#"/|={"a":"-","b":1}"#],
        ),
        (
            injection("Sqli", cookie, "NONE", None),
            &["/|cookie:a=b c d e; f=1 or 2>1"],
            &["/|cookie:a=1; b=2"],
        ),
        (
            injection("Xss", json!({"Body": {}}), "HTML_ENTITY_DECODE", None),
            &["/|=&lt;script>", "/|=a=&lt;script&gt;", r#"/|=["\u003cscript>"]"#],
            &["/|=<b>"],
        ),
    ]);
}

#[test]
fn the_boundary_of_a_multipart_body_does_not_change_the_result() {
    let sql = |step| (injection("Sqli", json!({"Body": {}}), step, Some("HIGH")), Value::Null);
    let statements = ["NONE", "LOWERCASE", "URL_DECODE", "COMPRESS_WHITE_SPACE"].map(sql);
    for rule in statements.into_iter().chain([managed("SQLi", "None", json!({}))]) {
        let acl = compiled(std::slice::from_ref(&rule));
        for boundary in ["b", "----=_Part_0_12.34", "=====12==", "----FormBoundaryAb12", "a+b"] {
            for (value, is_attack) in
                [("and more", false), ("or 2", false), ("-122.41", false), ("1 or 2>1", true)]
            {
                let head = "Content-Disposition: form-data; name=\"a\"";
                let request = format!(
                    "/|content-type:multipart/form-data; boundary=\"{boundary}\"\
                     |=--{boundary}\r\n{head}\r\n\r\n{value}\r\n--{boundary}--\r\n"
                );
                let found = matches(&acl, &Rates::default(), &request);
                assert_eq!(!found.is_empty(), is_attack, "{} {request}", rule.0);
            }
        }
    }
}

#[test]
fn each_managed_rule_inspects_the_part_in_its_name() {
    let attacks = [
        ("EC2MetaData", "169.254.169.254"),
        ("GenericLFI", "..%2F..%2Fa"),
        ("RestrictedExtensions", "a.ini"),
        ("GenericRFI", "http:%2F%2F192.0.2.1"),
        ("CrossSiteScripting", "%3Cscript%3E"),
        ("Java", "rO0ABXNy"),
        ("ExploitablePaths", "web-inf"),
        ("Log4J", "${jndi:a}"),
        ("React", "$1:__proto__"),
        ("SQLi_", "a'--"),
        ("SQLiExtended", "xp_cmdshell"),
        ("Admin", "admin"),
    ];
    let groups = ["Common", "KnownBadInputs", "SQLi", "AdminProtection"];
    let acl = compiled(&groups.map(|group| managed(group, "None", json!({}))));
    assert_eq!((acl.capacity, acl.rules.len()), (1200, 22 + 12 + 8 + 1 + 1));
    for (family, attack) in attacks {
        let rules = Vec::from_iter(acl.rules.iter().filter(|it| it.name.contains(family)));
        assert!(!rules.is_empty(), "{family}");
        for rule in rules {
            let start = match rule.name.rsplit('_').next() {
                Some("URIPATH") => "/a/",
                Some("BODY") => "/|=a=",
                Some("COOKIE") => "/|cookie:a=",
                Some("HEADER") => "/|a:",
                _ => "/?a=",
            };
            assert_eq!(
                matches(&acl, &Rates::default(), &format!("{start}{attack}|user-agent:a")),
                rule.name
            );
        }
    }
}

#[test]
fn sizes_are_exact() {
    let mut acl = compiled(&[managed("Common", "None", json!({}))]);
    acl.body_limit = 8192;
    for (start, most, rule) in [
        ("/", 1023, "URIPATH"),
        ("/?", 2048, "QUERYSTRING"),
        ("/|cookie:", 10_240, "Cookie_HEADER"),
        ("/|=", 8192, "BODY"),
    ] {
        let found = [most, most + 1].map(|size| {
            matches(&acl, &Rates::default(), &format!("{start}{}|user-agent:a", "a".repeat(size)))
        });
        assert_eq!(found, ["", &format!("r0/SizeRestrictions_{rule}")]);
    }
}

#[test]
fn managed_groups_have_overrides_scopes_and_labels() {
    let (name, key) = ("NoUserAgent_HEADER", "awswaf:managed:aws:core-rule-set:NoUserAgent_Header");
    let counting = json!({"RuleActionOverrides": [{"Name": name, "ActionToUse": {"Count": {}}}]});
    for (result, statement, request, expected) in [
        ("None", json!({"Version": "Version_1.10"}), "/", "r0/NoUserAgent_HEADER"),
        (
            "None",
            json!({"Version": "Turnpike_1"}),
            "/|user-agent:nmap",
            "r0/UserAgent_BadBots_HEADER",
        ),
        ("Count", json!({}), "/a.ini", "r0/NoUserAgent_HEADER r1"),
        ("None", counting, "/a.ini", "r0/NoUserAgent_HEADER r0/RestrictedExtensions_URIPATH"),
        (
            "None",
            json!({"ExcludedRules": [{"Name": name}, {"Name": "a"}]}),
            "/",
            "r0/NoUserAgent_HEADER r1",
        ),
        ("None", json!({"ScopeDownStatement": path("/a")}), "/b", ""),
        ("None", json!({"ScopeDownStatement": path("/a")}), "/%61", "r0/NoUserAgent_HEADER"),
    ] {
        let acl =
            compiled(&[managed("Common", result, statement), (label("LABEL", key), Value::Null)]);
        assert_eq!(matches_readings(&acl, &Rates::default(), request, true), expected);
    }
}

#[test]
fn a_label_matches_as_aws_spells_it() {
    let key = "awswaf:managed:aws:sql-database:SQLiExtendedPatterns_UriPath";
    let counts = |name| json!({"Name": name, "ActionToUse": {"Count": {}}});
    let changed = ["SQLi_URIPATH", "SQLiExtendedPatterns_URIPATH"].map(counts);
    let group = managed("SQLi", "None", json!({"RuleActionOverrides": changed}));
    let acl = compiled(&[group, (label("LABEL", key), Value::Null)]);
    let found = matches(&acl, &Rates::default(), "/1%20union%20select%20a%20from%20b");
    assert!(found.ends_with("SQLiExtendedPatterns_URIPATH r1"), "{found}");
}

#[test]
fn an_unsupported_override_skips_only_its_rule() {
    let changed = json!({"Name": "SQLi_COOKIE", "ActionToUse": {"Captcha": {}}});
    let acl = compiled(&[
        managed("SQLi", "None", json!({"RuleActionOverrides": [changed]})),
        (not(label("LABEL", "SQLi_Cookie")), Value::Null),
    ]);
    assert_eq!(Vec::from_iter(acl.unenforced.iter().map(|it| &it.rule)), ["r0/SQLi_COOKIE", "r1"]);
    assert_eq!(matches(&acl, &Rates::default(), "/?a=b'--"), "r0/SQLi_QUERYARGUMENTS");
}
