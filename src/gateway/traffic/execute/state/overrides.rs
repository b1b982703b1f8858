//! The overrides that mapping templates write, and that later phases apply.

use std::cell::OnceCell;
use std::rc::Rc;

use turnpike_mapping::detached::Detached;
use turnpike_mapping::vtl::{Entries, Found, Map, Origin, Style, Value};

/// `$context.requestOverride` and `$context.responseOverride`, shared by all templates of a
/// request, and created when one first reads them. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Overrides(Rc<Written>);

#[derive(Default)]
struct Written {
    request: OnceCell<Map>,
    response: OnceCell<Map>,
}

/// A copy of the overrides that templates may have written to, which can go to another thread.
#[derive(Clone, Default)]
pub(crate) struct Saved([Option<Detached>; 2]);

/// The initial content of an override: an empty map for each of these names. The maps are created
/// only when a template reads them, because most templates write none.
struct Parts(&'static [&'static str]);

/// The position of the override itself; its maps follow.
const WHOLE: u32 = 0;

impl Parts {
    /// An override with these maps.
    fn whole(names: &'static [&'static str]) -> Map {
        Map::waiting(Rc::new(Self(names)), WHOLE, Style::Silent)
    }
}

impl Origin for Parts {
    fn size(&self, place: u32) -> usize {
        if place == WHOLE { self.0.len() } else { 0 }
    }

    fn entries(self: Rc<Self>, place: u32) -> Entries {
        if place != WHOLE {
            return Entries::new();
        }
        let parts = (WHOLE + 1..).zip(self.0);
        let empty = |place| {
            Value::Map(Map::waiting(Rc::clone(&self) as Rc<dyn Origin>, place, Style::Silent))
        };
        parts.map(|(place, name)| ((*name).into(), empty(place))).collect()
    }

    fn get(&self, place: u32, key: &str) -> Found {
        let known = (WHOLE + 1..).zip(self.0).find(|(_, name)| place == WHOLE && **name == key);
        known.map_or(Found::Value(Value::Null), |(part, _)| Found::Map(part, Style::Silent))
    }
}

impl Overrides {
    /// `$context.requestOverride`.
    pub(crate) fn request(&self) -> &Map {
        self.0.request.get_or_init(|| Parts::whole(&["path", "header", "querystring"]))
    }

    /// `$context.responseOverride`.
    pub(crate) fn response(&self) -> &Map {
        self.0.response.get_or_init(|| Parts::whole(&["header"]))
    }

    /// The overrides that a template has read.
    pub(crate) fn held(&self) -> Vec<Value> {
        let Written { request, response } = &*self.0;
        [request, response]
            .into_iter()
            .filter_map(|map| map.get().cloned())
            .map(Value::Map)
            .collect()
    }

    /// Copies the overrides. `None` if they are too large.
    pub(crate) fn save(&self) -> Option<Saved> {
        let copy = |map: &OnceCell<Map>| match touched(map.get()) {
            Some(map) => Detached::new(&Value::Map(map.clone())).map(Some),
            None => Some(None),
        };
        Some(Saved([copy(&self.0.request)?, copy(&self.0.response)?]))
    }

    /// Gives the overrides, and all their clones, the saved contents.
    pub(crate) fn restore(&self, Saved(saved): Saved) {
        for (saved, part) in saved.into_iter().zip([Self::request, Self::response]) {
            let initial = || Detached::new(&Value::Map(part(&Self::default()).clone()));
            if let Some(copy) = saved.or_else(|| touched(Some(part(self))).and_then(|_| initial()))
            {
                copy.replace(part(self));
            }
        }
    }

    /// The overrides of the call's headers, query or path.
    pub(crate) fn of_request(&self, place: &str) -> Vec<(String, Vec<String>)> {
        entries(self.0.request.get(), place)
    }

    /// The overrides of the response's headers.
    pub(crate) fn of_response_headers(&self) -> Vec<(String, Vec<String>)> {
        entries(self.0.response.get(), "header")
    }

    /// The name and value of every override of a parameter or a header.
    pub(crate) fn values(&self) -> Vec<(String, String)> {
        let of_request = ["path", "header", "querystring"].map(|place| self.of_request(place));
        let all = of_request.into_iter().flatten().chain(self.of_response_headers());
        all.map(|(name, values)| (name, values.join(","))).collect()
    }

    /// The value of a variable such as `requestOverride.header.NAME`.
    pub(crate) fn variable(&self, name: &str) -> Option<String> {
        let (entries, name) = match name.split_once('.')? {
            ("responseOverride", "status") => return Some(self.status()?.as_str().to_owned()),
            ("responseOverride", rest) => {
                (self.of_response_headers(), rest.strip_prefix("header.")?)
            }
            ("requestOverride", rest) => {
                let (place, name) = rest.split_once('.')?;
                (self.of_request(place), name)
            }
            _ => return None,
        };
        Some(entries.into_iter().find(|(known, _)| known == name)?.1.join(","))
    }

    /// The override of the response's status, if it is valid.
    pub(crate) fn status(&self) -> Option<http::StatusCode> {
        let text = touched(self.0.response.get())?.get("status").text();
        let code = text.trim().parse().ok().filter(|code| (100..600).contains(code))?;
        http::StatusCode::from_u16(code).ok()
    }
}

/// An override, if a template may have written to it.
fn touched(overrides: Option<&Map>) -> Option<&Map> {
    overrides.filter(|overrides| !overrides.is_untouched())
}

/// Names and values of one map of an override. A list is several values.
fn entries(overrides: Option<&Map>, place: &str) -> Vec<(String, Vec<String>)> {
    let Some(Value::Map(map)) = touched(overrides).map(|overrides| overrides.get(place)) else {
        return Vec::new();
    };
    let texts = |value: &Value| match value {
        Value::List(list) => list.items().iter().map(|item| item.text().to_string()).collect(),
        other => vec![other.text().to_string()],
    };
    map.entries().iter().map(|(name, value)| (name.to_string(), texts(value))).collect()
}
