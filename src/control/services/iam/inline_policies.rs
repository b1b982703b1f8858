//! Policies that belong to one user, group or role.

use super::entities::Holder;
use super::{Target, documents, errors, limits, show};
use turnpike_control::wire::Members;
use turnpike_control::wire::query::Output;

impl Target<'_> {
    pub(super) async fn put_policy<E: Holder>(&self) -> Output {
        let (name, text) = (self.text("PolicyName"), self.text("PolicyDocument"));
        documents::check_identity(text)?;
        self.change_entity(|entity: &mut E| {
            let inline = &mut entity.policies_mut().inline;
            inline.insert(name.to_owned(), text.to_owned());
            let (size, limit) =
                (inline.values().map(|text| limits::size(text)).sum::<usize>(), E::INLINE_SIZE);
            if size > limit {
                return Err(errors::limit(format!(
                    "Maximum policy size of {limit} bytes exceeded for {} {}",
                    E::KIND,
                    entity.name()
                )));
            }
            Ok(())
        })
        .await
    }

    pub(super) fn get_inline_policy<E: Holder>(&self) -> Output {
        let entity = self.read(|documents| E::named(self, documents))?.value;
        let name = self.text("PolicyName");
        let text = entity.policies().inline.get(name).ok_or_else(|| no_policy::<E>(name))?;
        Ok(Some(
            Members::new()
                .set(&format!("{}Name", E::title()), entity.name())
                .set("PolicyName", name)
                .set("PolicyDocument", show::document(text)),
        ))
    }

    pub(super) fn list_inline_policies<E: Holder>(&self) -> Output {
        let entity = self.read(|documents| E::named(self, documents))?.value;
        let names = entity.policies().inline.keys().map(|name| (name.clone(), name.as_str()));
        self.paged("PolicyNames", names.collect())
    }

    pub(super) async fn delete_inline_policy<E: Holder>(&self) -> Output {
        self.change_entity(|entity: &mut E| {
            let name = self.text("PolicyName");
            entity.policies_mut().inline.remove(name).ok_or_else(|| no_policy::<E>(name))?;
            Ok(())
        })
        .await
    }
}

fn no_policy<E: Holder>(name: &str) -> turnpike_control::wire::Error {
    errors::no_such(&format!("{} policy", E::KIND), name)
}
