//! Merges the types of a deployment's models into the types of its document.
//!
//! Existing programs use the models' names and shapes. A model that the document also describes
//! keeps its shape and gets the document's name and descriptions, and the model's own name becomes
//! an alias. Any other model is copied.

use std::collections::{HashMap, VecDeque};

use super::{Declaration, Field, Shape, Type, Types};
use crate::sdk::names::pascal;

/// The position of each model's declaration among the merged types.
pub(in crate::sdk) struct Positions(Vec<usize>);

impl Positions {
    /// Converts a type of the models into a merged type.
    pub(in crate::sdk) fn convert(&self, value: &Type) -> Type {
        match value {
            Type::Named(index) => Type::Named(self.0[*index]),
            Type::List(item) => Type::List(Box::new(self.convert(item))),
            Type::Map(value) => Type::Map(Box::new(self.convert(value))),
            Type::Union(all) => Type::Union(all.iter().map(|it| self.convert(it)).collect()),
            other => other.clone(),
        }
    }

    /// Converts a model's shape, with the descriptions of the fields of `described`.
    fn shape(&self, shape: &Shape, described: &Shape) -> Shape {
        let described = fields(described);
        let field = |field: &Field| {
            let description = described.get(field.name.as_str()).map(|it| &it.description);
            let description = description.cloned().flatten().or_else(|| field.description.clone());
            Field { value: self.convert(&field.value), description, ..field.clone() }
        };
        match shape {
            Shape::Object { fields, open } => {
                Shape::Object { fields: fields.iter().map(field).collect(), open: *open }
            }
            Shape::Alias(alias) => Shape::Alias(self.convert(alias)),
            Shape::Choice(_) => shape.clone(),
        }
    }
}

impl Types {
    /// Declares a name for any value.
    pub(in crate::sdk) fn declare_any(&mut self, words: Vec<String>) -> Type {
        let shape = Shape::Alias(Type::Any);
        self.declarations.push(Declaration { words, description: None, shape });
        Type::Named(self.declarations.len() - 1)
    }

    /// Merges `models` into these types. Each pair of `bodies` has the type of one body in `models`
    /// and in these types.
    pub(in crate::sdk) fn merge(&mut self, models: &Self, bodies: &[(Type, Type)]) -> Positions {
        let (partners, duplicates) = self.partners(models, bodies);
        let mut positions = Vec::new();
        for (model, partner) in models.declarations.iter().zip(partners) {
            let position = partner.unwrap_or(self.declarations.len());
            if partner.is_none() {
                self.declarations.push(model.clone());
            }
            positions.push(position);
            let same_name = pascal(&self.declarations[position].words) == pascal(&model.words);
            self.named_first.push(if same_name { position } else { self.declarations.len() });
            if !same_name {
                self.declarations.push(Declaration {
                    words: model.words.clone(),
                    description: Some("An alias for the API's own name of this model.".to_owned()),
                    shape: Shape::Alias(Type::Named(position)),
                });
            }
        }
        let positions = Positions(positions);
        for (model, position) in models.declarations.iter().zip(&positions.0) {
            let merged = &mut self.declarations[*position];
            merged.shape = positions.shape(&model.shape, &merged.shape);
            merged.description = merged.description.take().or_else(|| model.description.clone());
        }
        for (duplicate, partner) in duplicates {
            self.declarations[duplicate].shape = Shape::Alias(Type::Named(partner));
        }
        positions
    }

    /// Walks both sets of types side by side, from equal names and from `bodies`. Returns each
    /// model's partner, and the further declarations that describe the same model as a partner.
    fn partners(
        &self,
        models: &Self,
        bodies: &[(Type, Type)],
    ) -> (Vec<Option<usize>>, Vec<(usize, usize)>) {
        let by_name = models.models.iter().map(|(name, at)| (Type::Named(*at), self.model(name)));
        let by_name: Vec<(Type, Type)> = by_name.collect();
        let mut pairs: VecDeque<_> =
            by_name.iter().chain(bodies).map(|it| (&it.0, &it.1)).collect();
        let mut partners = vec![None; models.declarations.len()];
        let mut duplicates = Vec::new();
        let mut taken = vec![false; self.declarations.len()];
        while let Some((model, own)) = pairs.pop_front() {
            match (model.nullable().unwrap_or(model), own.nullable().unwrap_or(own)) {
                (Type::List(model), Type::List(own)) | (Type::Map(model), Type::Map(own)) => {
                    pairs.push_back((model, own));
                }
                (Type::Union(model), Type::Union(own)) => pairs.extend(model.iter().zip(own)),
                (Type::Named(model), Type::Named(own)) if !taken[*own] => {
                    taken[*own] = true;
                    match partners[*model] {
                        Some(partner) => duplicates.push((*own, partner)),
                        None => partners[*model] = Some(*own),
                    }
                    let shapes = (&models.declarations[*model], &self.declarations[*own]);
                    pairs.extend(parts(&shapes.0.shape, &shapes.1.shape));
                }
                _ => {}
            }
        }
        (partners, duplicates)
    }
}

/// The types at the same places of two shapes.
fn parts<'a>(model: &'a Shape, own: &'a Shape) -> Vec<(&'a Type, &'a Type)> {
    match (model, own) {
        (Shape::Alias(model), Shape::Alias(own)) => vec![(model, own)],
        (Shape::Object { fields: all, .. }, _) => {
            let own = fields(own);
            all.iter()
                .filter_map(|it| Some((&it.value, &own.get(it.name.as_str())?.value)))
                .collect()
        }
        _ => Vec::new(),
    }
}

fn fields(shape: &Shape) -> HashMap<&str, &Field> {
    let Shape::Object { fields, .. } = shape else { return HashMap::new() };
    fields.iter().map(|field| (field.name.as_str(), field)).collect()
}
