//! Tables of calls to the control plane, which runs in the test's process: no binary, client or
//! socket is involved. Each service also has scenarios with a real client in `tests/scenarios/`.

mod identities;
mod load_balancers;
mod plane;
mod stack_templates;
mod web_acls;
