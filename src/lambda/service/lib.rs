//! Lambda's control plane, and the relay for the EventBridge rules that invoke its functions.

pub mod bridges;
pub mod events;
pub mod lambda;
