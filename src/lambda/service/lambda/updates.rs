//! Changes of functions: UpdateFunctionCode, UpdateFunctionConfiguration.

use super::code::{self, Package};
use super::layers::attachment;
use super::show::{Shown, qualifier_of};
use super::{Target, configuration, environment, errors, revisions, unsupported};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{Answer, Error};
use turnpike_functions::is_retired;
use turnpike_model::function::LATEST;

impl Target<'_> {
    /// Published versions keep their package. One that no version uses any more is removed after
    /// the commit. `DryRun` checks everything and writes nothing.
    pub(super) async fn update_function_code(&self, text: &str) -> Result<Answer, Error> {
        let name = self.read_latest(text)?;
        unsupported::reject(self.body)?;
        let Some(Package { code, unpacked }) = self.context.once(self.take_package()).await? else {
            return Err(errors::invalid("Please provide a source for function code."));
        };
        let found = self.stored(&name)?;
        revisions::check_own(self.body.text("RevisionId")?, found.value.latest.revision())?;
        let mut function = found.value.clone();
        let before = function.latest.code.sha256.clone();
        configuration::architectures(self.body, &mut function.latest)?;
        attachment::check_size(&function.latest.layers, *unpacked)?;
        function.latest.code = code.clone();
        revisions::record_update(&mut function, &found.value.latest, self.now());
        if self.body.boolean("DryRun")? == Some(true) {
            return Ok(Answer::json(
                200,
                self.configuration(&name, &function.latest, None, Shown::Whole)?,
            ));
        }
        let mut edit = Edit::new()
            .discard(&keys::function_code_user(&before, &name, LATEST))
            .put(&keys::function_code_user(&code.sha256, &name, LATEST), &name);
        let mut shown = function.latest.clone();
        if self.body.boolean("Publish")? == Some(true) {
            (edit, shown) = self.publish(edit, &mut function, None)?;
        }
        self.commit(edit.update(&keys::function(&name), &found, &function)).await?;
        code::settle(&self.control.catalog, &code.sha256).await?;
        code::settle(&self.control.catalog, &before).await?;
        let label = shown.label();
        let state = match shown.number {
            None => Shown::Updated,
            Some(number) if number > found.value.published => Shown::Created,
            Some(_) => Shown::Whole,
        };
        Ok(Answer::json(200, self.configuration(&name, &shown, qualifier_of(&label), state)?))
    }

    /// Members that the request leaves out stay as they are; variables are replaced together.
    pub(super) async fn update_function_configuration(&self, text: &str) -> Result<Answer, Error> {
        let name = self.read_latest(text)?;
        unsupported::reject(self.body)?;
        let found = self.stored(&name)?;
        revisions::check_own(self.body.text("RevisionId")?, found.value.latest.revision())?;
        let mut function = found.value.clone();
        if is_retired(&function.latest.runtime) {
            function.retired_runtime = Some(function.latest.runtime.clone());
        }
        configuration::apply(
            self.context,
            self.body,
            &mut function.latest,
            function.retired_runtime.as_deref(),
        )?;
        self.apply_dead_letters(&mut function.latest)?;
        let (before, latest) = (&found.value.latest, &mut function.latest);
        let (layers, edit) = self.find_layers(&before.layers)?;
        if !layers.is_empty() && layers != before.layers {
            attachment::check_size(&layers, code::unpacked(self.control, &before.code).await?)?;
        }
        latest.layers = layers;
        latest.runtime_problem = self.functions.runtime_problem(&latest.runtime).await;
        let mut edit = attachment::claim(attachment::release(edit, &name, before), &name, latest);
        if let Some(variables) = environment::read(self.body)? {
            edit = self.set_variables(edit, &name, &mut function.latest, &variables);
        }
        revisions::record_update(&mut function, before, self.now());
        self.commit(edit.update(&keys::function(&name), &found, &function)).await?;
        let changed = [&before.layers[..], &function.latest.layers].concat();
        attachment::settle(&self.control.catalog, &changed).await?;
        Ok(Answer::json(200, self.configuration(&name, &function.latest, None, Shown::Updated)?))
    }
}
