//! Members of a cluster by what people and machines call them: their numbers, their addresses, or
//! the names of their machines.

use std::net::IpAddr;

use anyhow::bail;
use serde_json::Value;

use crate::remote::{Remote, STATUS};
use turnpike_model::json::items;

/// The number of the member that is meant. Only names are looked up.
pub(crate) async fn find(remote: &Remote, name: &str) -> anyhow::Result<u64> {
    match name.parse() {
        Ok(number) => Ok(number),
        Err(_) => choose(name, &remote.get(STATUS).await?["members"]),
    }
}

/// Finds a member by its address, with or without its port, or by the beginning of its name up to a
/// dot. The whole name counts first.
fn choose(name: &str, members: &Value) -> anyhow::Result<u64> {
    let members: Vec<(u64, &str)> = items(members)
        .iter()
        .filter_map(|member| Some((member["id"].as_u64()?, member["address"].as_str()?)))
        .collect();
    let called = |is: fn(&str, &str) -> bool| -> Vec<u64> {
        members.iter().filter(|(_, address)| is(name, address)).map(|(id, _)| *id).collect()
    };
    let whole = called(|name, address| name == address || name == host(address));
    let found = if whole.is_empty() { called(begins) } else { whole };
    let listed = || {
        let all: Vec<_> = members.iter().map(|(id, address)| format!("{id} ({address})")).collect();
        all.join(", ")
    };
    match found[..] {
        [node] => Ok(node),
        [] => bail!("no member is named {name}; the members are {}", listed()),
        _ => bail!("several members are named {name}; specify a node ID instead: {}", listed()),
    }
}

/// An address without its port.
fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

/// Whether a name is the beginning of the one in an address. Numbers have no such beginnings.
fn begins(name: &str, address: &str) -> bool {
    let host = host(address);
    let rest = host.strip_prefix(name).unwrap_or_default();
    rest.starts_with('.') && host.parse::<IpAddr>().is_err()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn members_are_found_by_their_names() {
        let addresses = [
            "turnpike-0.peers.east.svc:9400",
            "turnpike-1.peers.east.svc:9400",
            "turnpike-1.peers.west.svc:9400",
            "10.0.0.7:9400",
            "10.0.0.8:9400",
            "10.0.0.8:9401",
            "[::1]:9400",
            "peers:9400",
            "peers.example:9400",
        ];
        let members: Vec<Value> = (1..)
            .zip(addresses)
            .map(|(id, address)| json!({"id": id, "address": address}))
            .collect();
        let members = Value::from(members);
        for (name, expected) in [
            ("turnpike-0", Ok(1)),
            ("turnpike-0.peers", Ok(1)),
            ("turnpike-0.peers.east.svc", Ok(1)),
            ("turnpike-0.peers.east.svc:9400", Ok(1)),
            ("turnpike-1", Err("several members are named turnpike-1;")),
            ("turnpike-1.peers.west", Ok(3)),
            ("turnpike", Err("no member is named turnpike;")),
            ("turnpike-0.", Err("no member")),
            ("10.0.0.7", Ok(4)),
            ("10.0", Err("no member")),
            ("10.0.0.8", Err("several members")),
            ("10.0.0.8:9401", Ok(6)),
            ("[::1]", Ok(7)),
            ("peers", Ok(8)),
            ("", Err("no member")),
        ] {
            match (choose(name, &members), expected) {
                (Ok(found), Ok(expected)) => assert_eq!(found, expected, "{name}"),
                (Err(error), Err(expected)) => {
                    let error = error.to_string();
                    assert!(error.starts_with(expected), "{name}: {error}");
                    assert!(error.contains("5 (10.0.0.8:9400), 6 (10.0.0.8:9401)"), "{error}");
                }
                (found, _) => panic!("{name}: {found:?}"),
            }
        }
    }
}
