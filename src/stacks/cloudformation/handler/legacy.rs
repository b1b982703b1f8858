//! Lets a stack repeat values that release 0.2.0 accepted, and that AWS's models do not allow.
//! Otherwise it could not update, restore or delete such a resource.

use std::collections::BTreeSet;
use std::rc::Rc;

use serde_json::Value;

use crate::replaced_values;
use crate::stack::Instance;
use crate::template::scalar;
use turnpike_control::Exempt;

/// The values that the calls for an instance may have: its ID and ARN, and the values of
/// [`Instance::legacy`]. A value that the template has copied to another property is not exempt,
/// because it was never validated for that property.
pub(super) fn exempt(instance: &Instance) -> Exempt {
    let Some(mut legacy) = instance.legacy.clone() else { return Rc::new(|_: &Value| false) };
    replaced_values::restore(&mut legacy, &instance.properties);
    let (id, arn) = (instance.id.clone(), instance.attributes.get("Arn").cloned());
    let properties = instance.properties.clone();
    Rc::new(move |value: &Value| {
        let accepted = places(&legacy, value);
        let is_own = (!id.is_empty() && *value == id) || arn.as_ref() == Some(value);
        (is_own || !accepted.is_empty()) && places(&properties, value).is_subset(&accepted)
    })
}

/// The paths at which properties have a call's value, or a key with that name. The items of a list
/// share one path.
fn places<'a>(properties: &'a Value, value: &Value) -> BTreeSet<Vec<&'a str>> {
    // Calls have documents, and some have numbers, as strings.
    let string = scalar(value);
    let parsed = value.as_str().and_then(|it| serde_json::from_str::<Value>(it).ok());
    let (mut found, mut open) = (BTreeSet::new(), vec![(Vec::new(), properties)]);
    while let Some((path, it)) = open.pop() {
        let below = |name: &'a str| [&path[..], &[name]].concat();
        match it {
            Value::Array(all) => open.extend(all.iter().map(|item| (below("[]"), item))),
            Value::Object(all) => {
                open.extend(all.iter().map(|(name, member)| (below(name), member)));
                if value.as_str().is_some_and(|key| all.contains_key(key)) {
                    found.insert(below("{}"));
                }
            }
            _ => {}
        }
        if it == value || parsed.as_ref() == Some(it) || (string.is_some() && scalar(it) == string)
        {
            found.insert(path);
        }
    }
    found
}
