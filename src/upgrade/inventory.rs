//! A copy of the documents that the check reads.

use std::collections::BTreeMap;
use std::io;
use std::ops::Bound;

use turnpike_catalog::{Document, Key, Prefix};
use turnpike_cluster::Cluster;

/// Number of documents that are copied under the catalog's lock at a time.
const PIECE: usize = 1000;

/// The documents that the check reads, from a backup or from a node.
#[derive(Default)]
pub struct Inventory(BTreeMap<String, Vec<u8>>);

impl Inventory {
    /// Keeps a document if the check reads it.
    pub fn add(&mut self, key: &str, value: &[u8]) {
        let is_read = matches!(
            key.split('/').collect::<Vec<_>>()[..],
            ["throttling"]
                | ["restapis" | "apis" | "domainnames" | "functions", _]
                | ["restapis" | "apis", _, "stages" | "snapshots", _]
                | ["domainnames", _, "mappings" | "routingrules", _]
                | ["domainnames", _, "truststore"]
                | ["identity", "users" | "groups" | "roles" | "policies", _]
        );
        if is_read {
            self.0.insert(key.to_owned(), value.to_vec());
        }
    }

    /// Copies a node's deployed APIs whose IDs start with `api`, with all domain names and roles.
    pub fn of_apis(cluster: &Cluster, api: &str) -> Self {
        let mut inventory = Self::default();
        let apis = [format!("restapis/{api}"), format!("apis/{api}")];
        for prefix in apis.iter().map(String::as_str).chain(["domainnames/", "identity/"]) {
            scan(cluster, prefix, |key, value| inventory.add(key, value));
        }
        inventory
    }

    pub(crate) fn get<T: Document>(&self, key: &Key<T>) -> io::Result<Option<T>> {
        self.0.get(key.as_str()).map(|value| decode(key.as_str(), value)).transpose()
    }

    /// The documents directly under a prefix.
    pub(crate) fn list<T: Document>(&self, prefix: &Prefix<T>) -> io::Result<Vec<T>> {
        let prefix = prefix.as_str();
        let below = self.0.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        let below = below.take_while(|(key, _)| key.starts_with(prefix));
        let children = below.filter(|(key, _)| !key[prefix.len()..].contains('/'));
        children.map(|(key, value)| decode(key, value)).collect()
    }
}

fn decode<T: Document>(key: &str, value: &[u8]) -> io::Result<T> {
    T::decode(value).map_err(|error| io::Error::other(format!("can't read {key}: {error}")))
}

/// Visits all of a node's documents under a prefix, outside the catalog's lock.
pub(crate) fn scan(cluster: &Cluster, prefix: &str, mut visit: impl FnMut(&str, &[u8])) {
    let mut after = String::new();
    loop {
        let piece: Vec<_> =
            cluster.read(|view| view.scan_after(prefix, &after).take(PIECE).collect());
        let Some((last, _)) = piece.last() else { return };
        after = last.to_string();
        for (key, document) in &piece {
            visit(key, &document.value);
        }
    }
}
