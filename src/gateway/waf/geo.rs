//! Finds the country and the region of a caller in a database of MaxMind's format.

use std::net::IpAddr;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use maxminddb::PathElement::{self, Index, Key};
use maxminddb::{LookupResult, Reader};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::addresses::Forwarded;
use crate::request::Request;

/// The code of an unknown country or region, as at AWS.
const UNKNOWN: &str = "XX";
/// Where the files of different vendors have the country.
const COUNTRY: [&[PathElement<'_>]; 4] = [
    &[Key("country"), Key("iso_code")],
    &[Key("country_code")],
    &[Key("country")],
    &[Key("registered_country"), Key("iso_code")],
];
const REGION: &[PathElement<'_>] = &[Key("subdivisions"), Index(0), Key("iso_code")];
/// Number of networks among which a usable database has one with a country.
const PROBED_NETWORKS: usize = 1000;
/// The effort of a lookup.
pub(crate) const EFFORT: usize = 4000;

/// A node's database, if it has one. It can be replaced while requests use it.
#[derive(Default)]
pub struct Geo {
    reader: ArcSwapOption<Reader<Vec<u8>>>,
    status: Mutex<GeoStatus>,
}

/// The state of a node's database.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct GeoStatus {
    /// The time at which the database in use was built, in seconds since 1970.
    pub built: Option<u64>,
    /// The reason why the file could not replace it.
    pub error: Option<String>,
}

impl Geo {
    /// Uses the content of a file from now on. After an error, the previous database stays in use.
    pub fn replace(&self, file: Result<Vec<u8>, String>) -> Result<(), String> {
        let (opened, mut status) = (file.and_then(open), self.status.lock());
        let reader = opened.inspect_err(|error| status.error = Some(error.clone()))?;
        *status = GeoStatus { built: Some(reader.metadata().build_epoch), error: None };
        self.reader.store(Some(Arc::new(reader)));
        Ok(())
    }

    /// The current state.
    pub fn status(&self) -> GeoStatus {
        self.status.lock().clone()
    }

    /// Whether there is a database.
    pub fn is_loaded(&self) -> bool {
        self.reader.load().is_some()
    }

    /// The ISO 3166 code of an address's country.
    pub fn country(&self, address: IpAddr) -> String {
        self.find(address, country)
    }

    fn find(
        &self,
        address: IpAddr,
        code: fn(&LookupResult<'_, Vec<u8>>) -> Option<String>,
    ) -> String {
        let reader = self.reader.load();
        let found = reader.as_ref().and_then(|it| code(&it.lookup(address.to_canonical()).ok()?));
        found.unwrap_or_else(|| UNKNOWN.to_owned())
    }
}

fn open(file: Vec<u8>) -> Result<Reader<Vec<u8>>, String> {
    let is_tar = file.get(257..).is_some_and(|it| it.starts_with(b"ustar"));
    if is_tar || file.starts_with(b"\x1f\x8b") || file.starts_with(b"PK\x03\x04") {
        return Err("it is an archive; extract the .mmdb file".to_owned());
    }
    let reader = Reader::from_source(file)
        .map_err(|error| format!("expected a complete .mmdb file ({error})"))?;
    let networks = reader.networks(Default::default()).into_iter().flatten();
    if !networks.take(PROBED_NETWORKS).flatten().any(|it| country(&it).is_some()) {
        return Err("it has no country codes; use a country or city database".to_owned());
    }
    Ok(reader)
}

fn country(record: &LookupResult<'_, Vec<u8>>) -> Option<String> {
    COUNTRY.iter().find_map(|path| code(record, path).filter(|it| it.len() == 2))
}

fn code(record: &LookupResult<'_, Vec<u8>>, path: &[PathElement<'_>]) -> Option<String> {
    record.decode_path::<&str>(path).ok()?.map(str::to_ascii_uppercase)
}

/// The address that a geo match looks up: the caller's, or the first one in a header.
#[derive(Clone)]
pub(crate) struct Locator {
    pub(crate) geo: Arc<Geo>,
    pub(crate) header: Option<Forwarded>,
}

impl Locator {
    /// Empty for the caller's own address.
    pub(crate) fn header_name(&self) -> &[u8] {
        self.header.as_ref().map_or(&[], |it| it.header.as_bytes())
    }

    pub(crate) fn is_in(&self, request: &Request<'_>, countries: &[String]) -> bool {
        let is_listed = |address| countries.contains(&self.geo.country(address));
        match &self.header {
            Some(header) => header.any(request, |it| it.map_or(header.fallback, is_listed)),
            None => is_listed(request.address),
        }
    }

    /// The labels of the country and the region. A missing or malformed header gives none.
    pub(crate) fn labels(&self, request: &Request<'_>) -> Vec<String> {
        let (source, address) = match &self.header {
            Some(header) => ("forwardedip", header.first(request)),
            None => ("clientip", Some(request.address)),
        };
        let Some(address) = address else { return Vec::new() };
        let (country, region) =
            (self.geo.country(address), self.geo.find(address, |it| code(it, REGION)));
        vec![
            format!("awswaf:{source}:geo:country:{country}"),
            format!("awswaf:{source}:geo:region:{country}-{region}"),
        ]
    }
}
