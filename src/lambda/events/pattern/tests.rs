//! Cases for event patterns.

use super::Pattern;

/// Each line has a pattern, an event, and whether they match.
const MATCHES: &str = r#"
{} | {"a":1} | yes
{"a":["x","y"]} | {"a":"y"} | yes
{"a":["x"],"b":["y"]} | {"a":"x"} | no
{"a":[1]} | {"a":1.0} | yes
{"a":[1]} | {"a":"1"} | no
{"a":[9007199254740993]} | {"a":9007199254740992} | no
{"a":[null]} | {"a":null} | yes
{"a":[null]} | {} | no
{"a":[""]} | {"a":""} | yes
{"a":[true]} | {"a":[false,[true]]} | yes
{"a":{"b":["x"]}} | {"a":[{"b":"w"},{"b":"x"}]} | yes
{"a":{"b":["x"],"c":["y"]}} | {"a":[{"b":"x"},{"c":"y"}]} | no
{"a.b":["x"]} | {"a":{"b":"x"}} | yes
{"a":[{"exists":true}]} | {"a":null} | yes
{"a":[{"exists":true}]} | {"a":{"b":1}} | no
{"a":{"b":[{"exists":false}]}} | {} | yes
{"a":[{"prefix":"us-"}]} | {"a":"us-east"} | yes
{"a":[{"prefix":"US-"}]} | {"a":"us-east"} | no
{"a":[{"prefix":{"equals-ignore-case":"US-"}}]} | {"a":"uS-east"} | yes
{"a":[{"suffix":".png"}]} | {"a":"b.png"} | yes
{"a":[{"suffix":{"equals-ignore-case":".png"}}]} | {"a":"b.PNG"} | yes
{"a":[{"equals-ignore-case":"Alice"}]} | {"a":"ALICE"} | yes
{"a":[{"equals-ignore-case":"Alice"}]} | {"a":"ALICE2"} | no
{"a":[{"wildcard":"dir/*/*.png"}]} | {"a":"dir/x/y.png"} | yes
{"a":[{"wildcard":"ab*ba"}]} | {"a":"aba"} | no
{"a":[{"wildcard":"a\\*"}]} | {"a":"ab"} | no
{"a":[{"wildcard":"a\\*"}]} | {"a":"a*"} | yes
{"a":[{"numeric":[">",10,"<=",20]}]} | {"a":20} | yes
{"a":[{"numeric":[">",10,"<=",20]}]} | {"a":10} | no
{"a":[{"numeric":["=",100]}]} | {"a":"100"} | no
{"a":[{"cidr":"10.0.0.0/24"}]} | {"a":"10.0.0.255"} | yes
{"a":[{"cidr":"10.0.0.0/24"}]} | {"a":"10.0.1.0"} | no
{"a":[{"anything-but":"x"}]} | {"a":"y"} | yes
{"a":[{"anything-but":"x"}]} | {} | no
{"a":[{"anything-but":[1,2]}]} | {"a":2} | no
{"a":[{"anything-but":{"prefix":["x","y"]}}]} | {"a":"yes"} | no
{"a":[{"anything-but":{"wildcard":"*/lib/*"}}]} | {"a":"/bin/x"} | yes
{"$or":[{"a":[1]},{"b":[2]}],"c":[3]} | {"b":2,"c":3} | yes
{"$or":[{"a":[1]},{"b":[2]}],"c":[3]} | {"b":2} | no
"#;

const INVALID: &str = r#"
[]
{"a":
{"a":"x"}
{"a":[]}
{"a":{}}
{"a":[["x"]]}
{"a":[{"contains":"x"}]}
{"a":[{"prefix":1}]}
{"a":[{"prefix":"x","suffix":"y"}]}
{"a":[{"exists":"true"}]}
{"a":[{"numeric":[">"]}]}
{"a":[{"numeric":["<",1,">",0]}]}
{"a":[{"numeric":[">",2,"<",1]}]}
{"a":[{"cidr":"10.0.0.0"}]}
{"a":[{"wildcard":"a**"}]}
{"a":[{"anything-but":[]}]}
{"a":[{"anything-but":{"cidr":"10.0.0.0/8"}}]}
{"$or":[{"a":[1]}]}
"#;

#[test]
fn events_match_as_documented() {
    for line in MATCHES.trim().lines() {
        let parts: Vec<&str> = line.split(" | ").collect();
        let event = serde_json::from_str(parts[1]).expect(line);
        let pattern = Pattern::parse(parts[0]).expect(line);
        assert_eq!(pattern.matches(&event), parts[2] == "yes", "{line}");
    }
}

#[test]
fn invalid_patterns_are_rejected() {
    for line in INVALID.trim().lines() {
        assert!(Pattern::parse(line).is_err(), "{line}");
    }
}
