//! Round trips of generated values through each protocol, and cases of XML.

use bytes::BytesMut;
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::query::{self, Format};
use super::xml::{self, Lists, MAX_ATTRIBUTES, MAX_DEPTH, MAX_ELEMENTS};
use super::{ServiceError, cbor, event_stream};

const TEXT: &str = "[a<>&;=%+'\"\\]é😀][ -~\r\n\t]{0,9}[a-z]";

/// Objects with these leaves. Forms and XML cannot distinguish empty values, so there are none.
fn object(leaf: impl Strategy<Value = Value> + 'static) -> impl Strategy<Value = Value> {
    let of = |inner| btree_map("[A-Z][a-z]{0,3}", inner, 1..4).prop_map(Value::from_iter);
    let nest = move |inner: BoxedStrategy<Value>| {
        prop_oneof![vec(inner.clone(), 1..12).prop_map(Value::from), of(inner)]
    };
    of(leaf.prop_recursive(3, 30, 4, nest).boxed())
}

proptest! {
    #[test]
    fn the_query_protocol_round_trips(value in object(TEXT.prop_map(Value::from))) {
        prop_assert_eq!(&query::unflatten(&query::flatten(&value)).expect("a form"), &value);
        let body = |format: Format| format.response("Get", Some(value.clone()), "id").body;
        let as_json = serde_json::from_slice(&body(Format::Json)).expect("JSON");
        prop_assert_eq!(query::result(&as_json), Some(&value));
        let as_xml = xml::read(&body(Format::Xml("urn:x"))).expect("XML").value();
        prop_assert_eq!(&as_xml["GetResult"], &value);
    }

    #[test]
    fn cbor_round_trips(value in object(any::<(u64, f64, bool, String)>().prop_map(|it| json!(it)))) {
        let body = cbor::response(200, &value, |name| name.len() == 1).body;
        prop_assert_eq!(cbor::read(&body), Some(value));
    }

    #[test]
    fn events_round_trip(kind: String, payload: Vec<u8>) {
        let mut buffer = BytesMut::from(event_stream::event(&kind, "a/b", &payload));
        let message = event_stream::read(&mut buffer).expect("valid").expect("complete");
        prop_assert_eq!(message.header(":event-type"), Some(&*kind));
        prop_assert!(message.payload == payload && buffer.is_empty());
    }

    #[test]
    fn errors_round_trip(status in 400..600_u16, code in "[A-Za-z.]{1,9}", message in TEXT) {
        let error = ServiceError { status, code, message };
        let query = [Format::Json, Format::Xml("urn:x")].map(|format| error.query(format, "id"));
        for it in [error.rest_json(), error.aws_json(), error.rest_xml()].iter().chain(&query) {
            let error_type = it.headers.first().map(|(_, value)| &**value);
            prop_assert_eq!(&ServiceError::parse(it.status, error_type, &it.body), &error);
        }
    }

    #[test]
    fn no_xml_panics(text in "(</?a|/?>| b=|[\"'&;é\r]|&#x?1|<!--|-->|<!\\[CDATA\\[|\\]\\]>){0,12}") {
        xml::read(text.as_bytes());
    }
}

#[test]
fn lists_and_nulls_are_written_in_two_styles() {
    let value = json!({"A": "&<>\r\u{1}", "B": null, "L": [1, true], "M": {"entry": ["k", "l"]}});
    let (first, last) =
        ("<A>&amp;&lt;&gt;&#13;\u{fffd}</A>", "<M><entry>k</entry><entry>l</entry></M>");
    for (lists, middle) in [
        (Lists::Wrapped, "<B></B><L><member>1</member><member>true</member></L>"),
        (Lists::Flattened, "<L>1</L><L>true</L>"),
    ] {
        let expected = format!("<R xmlns=\"urn:x\">{first}{middle}{last}</R>");
        assert_eq!(xml::write("R", Some("urn:x"), &value, lists), expected);
    }
}

#[test]
fn xml_is_read_within_its_limits() {
    let read = |text: &str| xml::read(text.as_bytes()).map(|root| root.value());
    let spelled = "\u{feff}<?xml?><s:a x='/>' y = \"\"><b>1<!--<c>-->&#x32;\r\n<![CDATA[<&]]></b ><c/></s:a>\n";
    assert_eq!(read(spelled), Some(json!({"b": "12\n<&", "c": null})));
    let malformed = "|x|<a>|</a>|<a></b>|<a></ab>|<a/><a/>|<a/>x|<1/>|<a b/>|<a b='<'/>|<a b=''c=''/>\
                     |<a>&</a>|<a>&b;</a>|<a>&#0;</a>|<a>\0</a>|<!DOCTYPE a><a/>";
    malformed.split('|').for_each(|text| assert_eq!(read(text), None, "{text}"));
    for extra in [0, 1] {
        for text in [
            "<a>".repeat(MAX_DEPTH + extra) + &"</a>".repeat(MAX_DEPTH + extra),
            format!("<a{}/>", " b=''".repeat(MAX_ATTRIBUTES + extra)),
            format!("<a>{}</a>", "<b/>".repeat(MAX_ELEMENTS - 1 + extra)),
        ] {
            assert_eq!(read(&text).is_some(), extra == 0, "{text:.40}");
        }
    }
}
