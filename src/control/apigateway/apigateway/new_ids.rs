//! New ids for what is made by the thousand: two random ids of six characters may be alike then.

use std::collections::BTreeSet;

use turnpike_model::id::DocumentationPartId;

/// The first random id that is not taken.
pub(super) fn untaken<T>(mut random: impl FnMut() -> T, is_taken: impl Fn(&T) -> bool) -> T {
    loop {
        let id = random();
        if !is_taken(&id) {
            return id;
        }
    }
}

/// Ids for the documentation parts of an import, in its order: lists are in the order of ids
/// (docs/internals/aws/openapi.md#documentation-parts).
pub(super) fn of_documentation<'a>(
    number: usize,
    known: impl Iterator<Item = &'a DocumentationPartId>,
) -> Vec<DocumentationPartId> {
    let known: BTreeSet<_> = known.collect();
    let mut new = BTreeSet::new();
    while new.len() < number {
        new.insert(untaken(DocumentationPartId::random, |id| known.contains(id)));
    }
    new.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_id_is_given_twice() {
        let mut random = ["a", "b", "a", "c"].into_iter().cycle();
        let mut ids = Vec::new();
        for _ in 0..3 {
            let id = untaken(|| random.next().unwrap_or_default(), |id| ids.contains(id));
            ids.push(id);
        }
        assert_eq!(ids, ["a", "b", "c"]);
    }
}
