//! Lets the record of a call be a part of whatever commit that call makes, so that no operation can
//! forget it.

use std::rc::Rc;

use super::Edit;

tokio::task_local! {
    static WITNESSES: Vec<Rc<dyn Witness>>;
}

/// Is told of the commits of one piece of work.
pub trait Witness {
    /// What to commit together with an edit.
    fn record(&self, edit: &Edit) -> Edit;

    /// Both were committed.
    fn committed(&self);
}

/// Runs work whose commits have one more witness. Those of tasks that it spawns have none.
pub async fn witnessed<T>(witness: Rc<dyn Witness>, work: impl Future<Output = T>) -> T {
    let mut all = WITNESSES.try_with(Clone::clone).unwrap_or_default();
    all.push(witness);
    WITNESSES.scope(all, work).await
}

pub(super) fn with_record(edit: Edit) -> Edit {
    let records =
        WITNESSES.try_with(|all| all.iter().map(|witness| witness.record(&edit)).collect());
    edit.and(records.unwrap_or_default())
}

pub(super) fn committed() {
    let _ = WITNESSES.try_with(|all| all.iter().for_each(|witness| witness.committed()));
}
