//! Finds the types that contain each other, which Rust must box.

use super::{Shape, Type, Types};

impl Types {
    /// Returns a number for each declaration. Two declarations have the same number if each
    /// contains the other without a list or a map between them.
    ///
    /// This is Kosaraju's algorithm for strongly connected components, without recursion.
    pub(in crate::sdk) fn circles(&self) -> Vec<usize> {
        let count = self.declarations.len();
        let mut containers = vec![Vec::new(); count];
        let mut visited = vec![false; count];
        let mut finished = Vec::with_capacity(count);
        let mut stack: Vec<(usize, bool)> = (0..count).map(|index| (index, false)).collect();
        while let Some((index, is_finished)) = stack.pop() {
            if is_finished {
                finished.push(index);
            } else if !std::mem::replace(&mut visited[index], true) {
                stack.push((index, true));
                for inner in contained(&self.declarations[index].shape) {
                    containers[inner].push(index);
                    stack.push((inner, false));
                }
            }
        }
        let mut circles = vec![None; count];
        for root in finished.into_iter().rev() {
            let mut stack = vec![root];
            while let Some(index) = stack.pop() {
                if circles[index].is_none() {
                    circles[index] = Some(root);
                    stack.extend(&containers[index]);
                }
            }
        }
        circles.into_iter().flatten().collect()
    }
}

fn contained(shape: &Shape) -> Vec<usize> {
    let direct = |value: &Type| match value.nullable().unwrap_or(value) {
        Type::Named(index) => Some(*index),
        _ => None,
    };
    match shape {
        Shape::Object { fields, .. } => fields.iter().filter_map(|it| direct(&it.value)).collect(),
        Shape::Alias(alias) => direct(alias).into_iter().collect(),
        Shape::Choice(_) => Vec::new(),
    }
}
