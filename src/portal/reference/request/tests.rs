//! Cases for the serialization of requests.

use serde_json::json;

use super::*;
use crate::document::Reference;

const OBJECT: &str = r#"{"a": 1, "b": "x y"}"#;

fn built(path: &str, operation: &Value, values: &Values) -> Result<Request, Error> {
    let document = json!({"paths": {path: {"x-amazon-apigateway-any-method": operation}}});
    build(&Reference::new(&document).operation(path, Verb::Any).expect("an operation"), values)
}

/// The target and the headers of a request with the one parameter `p`.
fn with(path: &str, location: &str, mut parameter: Value, typed: &str) -> Result<String, Error> {
    (parameter["name"], parameter["in"]) = ("p".into(), location.into());
    let parameters = [(format!("{location}.p"), typed.to_owned())].into();
    let values = Values { parameters, ..Values::default() };
    let request = built(path, &json!({"parameters": [parameter]}), &values)?;
    let headers = request.headers.iter().map(|(name, value)| format!(" {name}: {value}"));
    Ok(request.target.clone() + &headers.collect::<String>())
}

#[test]
fn parameters_follow_their_style() {
    for (location, kind, style, explode, typed, expected) in [
        ("query", "string", None, None, "a&b=c#é", "/?p=a%26b%3Dc%23%C3%A9"),
        ("query", "string", None, None, "", "/"),
        ("query", "array", None, None, "a, b", "/?p=a&p=b"),
        ("query", "array", None, Some(false), r#"["a,b", 2]"#, "/?p=a%2Cb,2"),
        ("query", "array", Some("spaceDelimited"), None, "a,b", "/?p=a%20b"),
        ("query", "array", Some("pipeDelimited"), None, "a,b", "/?p=a%7Cb"),
        ("query", "object", None, None, OBJECT, "/?a=1&b=x%20y"),
        ("query", "object", None, Some(false), OBJECT, "/?p=a,1,b,x%20y"),
        ("query", "object", Some("deepObject"), None, OBJECT, "/?p%5Ba%5D=1&p%5Bb%5D=x%20y"),
        ("path", "string", None, None, "a/b?c", "/a%2Fb%3Fc"),
        ("path", "string", None, None, "%2e%2e", "/%252e%252e"),
        ("path", "array", None, None, "a,b", "/a,b"),
        ("path", "object", None, Some(true), OBJECT, "/a=1,b=x%20y"),
        ("path", "array", Some("label"), Some(true), "a,b", "/.a.b"),
        ("path", "array", Some("matrix"), Some(true), "a,b", "/;p=a;p=b"),
        ("header", "object", None, None, OBJECT, "/ p: a,1,b,x y"),
        ("cookie", "string", None, None, "a; b", "/ Cookie: p=a%3B%20b"),
        ("cookie", "array", None, None, "a,b", "/ Cookie: p=a; p=b"),
    ] {
        let parameter = json!({"schema": {"type": kind}, "style": style, "explode": explode});
        let path = if location == "path" { "/{p}" } else { "/" };
        assert_eq!(with(path, location, parameter, typed).as_deref(), Ok(expected), "{typed}");
    }
    assert_eq!(with("/a/{p+}", "path", json!({}), "b/c d").as_deref(), Ok("/a/b/c%20d"));
}

#[test]
fn values_cannot_leave_the_path_or_add_headers() {
    for typed in ["", ".", "..", "a/../b", "a\\..", "../"] {
        for path in ["/a/{p}", "/a/{p+}"] {
            assert_eq!(
                with(path, "path", json!({}), typed),
                Err(Error::Path("p".into())),
                "{typed}"
            );
        }
    }
    let of = |kind| json!({"schema": {"type": kind}});
    for (path, location, kind, typed, expected) in [
        ("/{p+}", "path", "string", "/a", Error::Path("p".into())),
        ("/{p+}", "path", "string", "a//b", Error::Path("p".into())),
        ("/{p}", "path", "array", "[]", Error::Path("p".into())),
        ("/", "header", "string", "a\r\nb: c", Error::HeaderValue("p".into())),
        ("/", "header", "string", "é", Error::HeaderValue("p".into())),
        ("/", "query", "array", "[1", Error::Array("p".into())),
        ("/", "query", "object", "1", Error::Object("p".into())),
    ] {
        assert_eq!(with(path, location, of(kind), typed), Err(expected), "{typed}");
    }
    let parameters = [("header.Host".to_owned(), "other".to_owned())].into();
    let operation = json!({"parameters": [{"name": "Host", "in": "header"}]});
    let request = built("/", &operation, &Values { parameters, ..Values::default() });
    assert_eq!(request.map(|request| request.headers), Ok(Vec::new()));
}

#[test]
fn bodies_follow_their_media_type() {
    const FORM: &str = "application/x-www-form-urlencoded";
    let operation = json!({"requestBody": {"content": {
        FORM: {"encoding": {"b": {"explode": false}}}, "multipart/form-data": {}, "*/*": {},
    }}});
    let send = |media_type: Option<&str>, body: &str| {
        let (media_type, body) = (media_type.map(str::to_owned), body.to_owned());
        let values = Values { method: Some(Verb::Put), media_type, body, ..Values::default() };
        let request = built("/", &operation, &values)?;
        assert_eq!(request.method, Verb::Put);
        Ok((request.headers[0].1.clone(), request.body))
    };
    assert_eq!(send(None, "{ bad"), Ok(("application/json".into(), "{ bad".into())));
    let form = send(Some(FORM), r#"{"a": [1, "&"], "b": [1, 2]}"#);
    assert_eq!(form, Ok((FORM.into(), "a=1&a=%26&b=1,2".into())));
    assert_eq!(send(Some(FORM), "a=1"), Err(Error::Fields));
    assert_eq!(send(Some("text/csv"), "a"), Err(Error::MediaType("text/csv".into())));
    let (header, body) = send(Some("multipart/form-data"), r#"{"a\"\n": "b"}"#).expect("a body");
    let boundary = header.strip_prefix("multipart/form-data; boundary=").expect("a boundary");
    let expected = "--B\r\nContent-Disposition: form-data; name=\"a%22%0A\"\r\n\r\nb\r\n--B--\r\n";
    assert_eq!(body.replace(boundary, "B"), expected);
}

#[test]
fn samples_send_what_the_operation_describes() {
    let body = |media_type: &str, schema: Value| json!({"requestBody": {"content": {media_type: {"schema": schema}}}});
    let file = json!({"type": "string", "format": "binary"});
    let id = json!({"example": 1, "xml": {"attribute": true}});
    let pet =
        json!({"xml": {"name": "pet"}, "properties": {"id": id, "tag": {"example": ["<", "b"]}}});
    let header = json!({"parameters": [{"name": "X-Name", "in": "header", "example": "é"}]});
    for (operation, expected) in [
        (header, "--url 'http://a/'"),
        (body("application/xml", pet), r#"'<pet id="1"><tag>&lt;</tag><tag>b</tag></pet>'"#),
        (body("image/png", file.clone()), "'Content-Type: image/png' \\\n  --data-binary @file"),
        (body("multipart/form-data", json!({"properties": {"f": file}})), "--form 'f=@file'"),
    ] {
        let document = json!({"paths": {"/$default": {"post": operation}}});
        let call =
            crate::samples::Call::new(&Reference::new(&document).operations()[0], "http://a");
        let curl = call.expect("a request").http().remove(0).2;
        assert!(curl.ends_with(expected), "{curl}");
    }
}
