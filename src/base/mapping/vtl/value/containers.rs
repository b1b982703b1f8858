//! Lists and maps: shared, populated on first access, and dropped without recursion.

use std::cell::{Ref, RefCell, RefMut};
use std::rc::Rc;
use std::sync::Arc;

use indexmap::IndexMap;

use super::{Style, Value};

/// Maximum number of names that are searched linearly; more are looked up by hash.
pub(crate) const LINEAR_SEARCH_MAX: usize = 16;

/// The entries of a map.
pub type Entries = IndexMap<Arc<str>, Value>;

/// A list.
#[derive(Clone, Default)]
pub struct List {
    content: Rc<RefCell<Content<Vec<Value>>>>,
    pub(crate) style: Style,
}

/// A map.
#[derive(Clone, Default)]
pub struct Map {
    content: Rc<RefCell<Content<Entries>>>,
    pub(crate) style: Style,
}

/// The contents of a list or map.
#[derive(Default)]
struct Content<T> {
    /// The source to populate it from; until then there are no other contents.
    waiting: Option<Waiting>,
    made: T,
    /// Whether a template has changed the contents.
    is_changed: bool,
}

/// The source of a list or map that is not populated yet.
struct Waiting {
    origin: Rc<dyn Origin>,
    place: u32,
    /// Nested lists and maps that were already accessed, by place: further accesses must return the
    /// same ones.
    accessed: Vec<(u32, Value)>,
}

/// The result of looking up a key at an origin.
pub enum Found {
    /// A scalar value; null if there is no such key.
    Value(Value),
    /// A list at this place.
    List(u32, Style),
    /// A map at this place.
    Map(u32, Style),
    /// The map has to be populated to know.
    Unknown,
}

/// A source of lists and maps that are populated on first access, such as a body. A place
/// identifies one of them.
pub trait Origin {
    /// Upper limit of the number of items or entries at a place.
    fn size(&self, place: u32) -> usize;

    /// The items of the list at a place; empty for origins without lists.
    fn items(self: Rc<Self>, place: u32) -> Vec<Value> {
        let _ = place;
        Vec::new()
    }

    /// The places of the items of the list at a place, if all are maps of the list's style.
    fn maps(&self, place: u32) -> Option<Vec<u32>> {
        let _ = place;
        None
    }

    /// The entries of the map at a place.
    fn entries(self: Rc<Self>, place: u32) -> Entries;

    /// The keys of the map at a place, if they are known without populating it.
    fn keys(&self, place: u32) -> Option<Vec<Value>> {
        let _ = place;
        None
    }

    /// Looks up a key of the map at a place.
    fn get(&self, place: u32, key: &str) -> Found;

    /// Renders the scalar that [`get`](Self::get) would find, which avoids creating a value; returns
    /// whether it did.
    fn write(&self, place: u32, key: &str, out: &mut String) -> bool {
        let _ = (place, key, out);
        false
    }
}

impl<T> Content<T> {
    fn new(made: T) -> Rc<RefCell<Self>> {
        Rc::new(RefCell::new(Self { waiting: None, made, is_changed: false }))
    }

    fn waiting(origin: Rc<dyn Origin>, place: u32) -> Rc<RefCell<Self>>
    where
        T: Default,
    {
        let waiting = Waiting { origin, place, accessed: Vec::new() };
        Rc::new(RefCell::new(Self {
            waiting: Some(waiting),
            made: T::default(),
            is_changed: false,
        }))
    }

    fn change(&mut self) -> &mut T {
        self.is_changed = true;
        &mut self.made
    }

    /// Populates the contents from their source, unless that has been done.
    fn populate(content: &RefCell<Self>, take: impl FnOnce(Waiting) -> T) {
        // Whoever borrows the contents at the moment has populated them, so nothing is borrowed
        // while `waiting` is set.
        if content.borrow().waiting.is_none() {
            return;
        }
        let waiting = content.borrow_mut().waiting.take();
        if let Some(waiting) = waiting {
            let made = take(waiting);
            content.borrow_mut().made = made;
        }
    }
}

impl Waiting {
    fn items(self) -> Vec<Value> {
        self.origin.items(self.place)
    }

    fn entries(self) -> Entries {
        let mut entries = self.origin.entries(self.place);
        for (place, accessed) in self.accessed {
            let same = |value: &&mut Value| value.place() == Some(place);
            if let Some(value) = entries.values_mut().find(same) {
                *value = accessed;
            }
        }
        entries
    }

    /// The value of a key, if it is known without populating the map.
    fn get(&mut self, key: &str) -> Option<Value> {
        let (place, style, is_list) = match self.origin.get(self.place, key) {
            Found::Value(value) => return Some(value),
            Found::List(place, style) => (place, style, true),
            Found::Map(place, style) => (place, style, false),
            Found::Unknown => return None,
        };
        if let Some((_, accessed)) = self.accessed.iter().find(|(known, _)| *known == place) {
            return Some(accessed.clone());
        }
        let origin = self.origin.clone();
        let value = match is_list {
            true => Value::List(List::waiting(origin, place, style)),
            false => Value::Map(Map::waiting(origin, place, style)),
        };
        self.accessed.push((place, value.clone()));
        Some(value)
    }
}

impl Value {
    /// Whether dropping the contents may drop nested values.
    fn is_nesting(&self) -> bool {
        match self {
            Self::List(list) => {
                list.content.try_borrow().map_or(true, |content| !content.made.is_empty())
            }
            Self::Map(map) => map.content.try_borrow().map_or(true, |content| {
                !content.made.is_empty()
                    || content.waiting.as_ref().is_some_and(|waiting| !waiting.accessed.is_empty())
            }),
            Self::Object(_) => true,
            _ => false,
        }
    }

    /// The place of a list or map that was not populated yet.
    fn place(&self) -> Option<u32> {
        match self {
            Self::List(list) => list.content.borrow().waiting.as_ref().map(|waiting| waiting.place),
            Self::Map(map) => map.content.borrow().waiting.as_ref().map(|waiting| waiting.place),
            _ => None,
        }
    }
}

impl Value {
    /// Whether a template has changed a part of a body, or anything in it. The recursion is limited
    /// by the body's depth, because it follows only unchanged lists and maps.
    pub(crate) fn is_changed(&self) -> bool {
        let any = |held: Vec<Self>| held.iter().any(Self::is_changed);
        match self {
            Self::List(list) => list.content.borrow().is_changed || any(list.held()),
            Self::Map(map) => map.content.borrow().is_changed || any(map.held()),
            _ => false,
        }
    }
}

impl List {
    /// A list with these items.
    pub fn new(items: Vec<Value>, style: Style) -> Self {
        Self { content: Content::new(items), style }
    }

    /// A list that is populated on first access.
    #[inline]
    pub fn waiting(origin: Rc<dyn Origin>, place: u32, style: Style) -> Self {
        Self { content: Content::waiting(origin, place), style }
    }

    /// The items.
    pub fn items(&self) -> Ref<'_, Vec<Value>> {
        Content::populate(&self.content, Waiting::items);
        Ref::map(self.content.borrow(), |content| &content.made)
    }

    pub(in crate::vtl) fn items_mut(&self) -> RefMut<'_, Vec<Value>> {
        Content::populate(&self.content, Waiting::items);
        RefMut::map(self.content.borrow_mut(), Content::change)
    }

    /// The items for iterating while the list may change; taken without a copy if nothing else
    /// refers to the list.
    pub(in crate::vtl) fn into_items(mut self) -> Vec<Value> {
        Content::populate(&self.content, Waiting::items);
        match Rc::get_mut(&mut self.content) {
            Some(content) => std::mem::take(&mut content.get_mut().made),
            None => self.items().clone(),
        }
    }

    /// The origin and places of the items, if they are maps that nothing else can refer to.
    pub(in crate::vtl) fn unshared_maps(&mut self) -> Option<(Rc<dyn Origin>, Vec<u32>)> {
        let waiting = Rc::get_mut(&mut self.content)?.get_mut().waiting.as_ref()?;
        Some((Rc::clone(&waiting.origin), waiting.origin.maps(waiting.place)?))
    }

    /// Number of items; does not populate the list.
    pub(in crate::vtl) fn size(&self) -> usize {
        let content = self.content.borrow();
        content
            .waiting
            .as_ref()
            .map_or(content.made.len(), |waiting| waiting.origin.size(waiting.place))
    }

    /// Whether both are the same list, not merely equal ones.
    pub(in crate::vtl) fn is(&self, other: &Self) -> bool {
        Rc::ptr_eq(&self.content, &other.content)
    }

    /// The items that a template may have changed: none if the list was never accessed.
    pub(in crate::vtl) fn held(&self) -> Vec<Value> {
        self.content.borrow().made.clone()
    }
}

impl Map {
    /// A map with these entries.
    pub fn new(entries: impl IntoIterator<Item = (Arc<str>, Value)>, style: Style) -> Self {
        Self { content: Content::new(entries.into_iter().collect()), style }
    }

    /// A map that is populated on first access.
    #[inline]
    pub fn waiting(origin: Rc<dyn Origin>, place: u32, style: Style) -> Self {
        Self { content: Content::waiting(origin, place), style }
    }

    /// Makes this the map at another place of its origin, unless it is shared, was accessed or has
    /// another origin; returns whether it did.
    pub(in crate::vtl) fn move_to(&mut self, origin: &Rc<dyn Origin>, place: u32) -> bool {
        match Rc::get_mut(&mut self.content).map(|content| &mut content.get_mut().waiting) {
            Some(Some(waiting))
                if waiting.accessed.is_empty() && Rc::ptr_eq(&waiting.origin, origin) =>
            {
                waiting.place = place;
                true
            }
            _ => false,
        }
    }

    /// Whether the map was never accessed, so that it is still as in its origin.
    pub fn is_untouched(&self) -> bool {
        self.content.borrow().waiting.as_ref().is_some_and(|waiting| waiting.accessed.is_empty())
    }

    /// The entries.
    pub fn entries(&self) -> Ref<'_, Entries> {
        Content::populate(&self.content, Waiting::entries);
        Ref::map(self.content.borrow(), |content| &content.made)
    }

    /// The value of a key, or null.
    pub fn get(&self, key: &str) -> Value {
        let is_waiting = self.content.borrow().waiting.is_some();
        let known = if is_waiting {
            self.content.borrow_mut().waiting.as_mut().and_then(|it| it.get(key))
        } else {
            None
        };
        known.unwrap_or_else(|| self.entries().get(key).cloned().unwrap_or(Value::Null))
    }

    /// Renders the value of a key if the map's origin can do so; returns whether it did.
    #[inline]
    pub(in crate::vtl) fn write(&self, key: &str, out: &mut String) -> bool {
        let content = self.content.borrow();
        content
            .waiting
            .as_ref()
            .is_some_and(|waiting| waiting.origin.write(waiting.place, key, out))
    }

    /// The keys.
    pub(in crate::vtl) fn keys(&self) -> Vec<Value> {
        let waiting = |waiting: &Waiting| waiting.origin.keys(waiting.place);
        let known = self.content.borrow().waiting.as_ref().and_then(waiting);
        known.unwrap_or_else(|| self.entries().keys().cloned().map(Value::Text).collect())
    }

    /// Inserts an entry; returns the previous value.
    pub fn put(&self, key: Arc<str>, value: Value) -> Value {
        self.entries_mut().insert(key, value).unwrap_or(Value::Null)
    }

    pub(crate) fn entries_mut(&self) -> RefMut<'_, Entries> {
        Content::populate(&self.content, Waiting::entries);
        RefMut::map(self.content.borrow_mut(), Content::change)
    }

    /// Upper limit of the number of entries; does not populate the map.
    pub(in crate::vtl) fn size(&self) -> usize {
        let content = self.content.borrow();
        content
            .waiting
            .as_ref()
            .map_or(content.made.len(), |waiting| waiting.origin.size(waiting.place))
    }

    /// Whether both are the same map, not merely equal ones.
    pub(in crate::vtl) fn is(&self, other: &Self) -> bool {
        Rc::ptr_eq(&self.content, &other.content)
    }

    /// The values that a template may have changed: none if the map was never accessed.
    pub(in crate::vtl) fn held(&self) -> Vec<Value> {
        let content = self.content.borrow();
        match &content.waiting {
            Some(waiting) => waiting.accessed.iter().map(|(_, value)| value.clone()).collect(),
            None => content.made.values().cloned().collect(),
        }
    }
}

thread_local! {
    /// The contents of dropped lists and maps, and whether they are being dropped at the moment.
    static DROPPED: RefCell<(Vec<Value>, bool)> = const { RefCell::new((Vec::new(), false)) };
}

/// Drops values iteratively. Templates can nest values so deeply that a recursive drop would
/// overflow the stack.
#[inline(never)]
pub(in crate::vtl) fn drop_iteratively(values: impl Iterator<Item = Value>) {
    let mut nesting = values.filter(Value::is_nesting).peekable();
    if nesting.peek().is_none() {
        return;
    }
    // A thread that is exiting has no thread-local storage any more; the remaining values are
    // dropped recursively.
    let first = DROPPED.try_with(|gone| {
        let mut gone = gone.borrow_mut();
        gone.0.extend(&mut nesting);
        !std::mem::replace(&mut gone.1, true)
    });
    if first != Ok(true) {
        return;
    }
    while let Ok(Some(value)) = DROPPED.try_with(|gone| {
        let mut gone = gone.borrow_mut();
        let next = gone.0.pop();
        gone.1 = next.is_some();
        next
    }) {
        drop(value);
    }
}

impl Drop for List {
    fn drop(&mut self) {
        if let Some(content) = Rc::get_mut(&mut self.content) {
            drop_iteratively(std::mem::take(&mut content.get_mut().made).into_iter());
        }
    }
}

impl Drop for Map {
    #[inline]
    fn drop(&mut self) {
        let Some(content) = Rc::get_mut(&mut self.content) else { return };
        let content = content.get_mut();
        if let Some(waiting) = &mut content.waiting {
            if !waiting.accessed.is_empty() {
                drop_iteratively(waiting.accessed.drain(..).map(|(_, value)| value));
            }
        } else if !content.made.is_empty() {
            drop_iteratively(std::mem::take(&mut content.made).into_values());
        }
    }
}
