//! The traits and values that an application names. `Replica` and `Pending` are in `runtime`, because they need
//! threads.

mod figures;
mod hooks;
mod ids;
mod loss;
mod machine;
mod options;
mod reader;
mod status;
mod version;

pub use self::figures::{Comparison, Figures, Role};
pub use self::hooks::{Notice, Observer, Spawn};
pub use self::ids::{ReplicaId, Stamp};
pub use self::loss::{Loss, LossHandler, OnLoss};
pub use self::machine::{State, StateMachine, Update};
pub use self::options::ReplicaOptions;
pub use self::reader::{SnapshotReader, Source};
pub use self::status::{Found, Remark, Status, Wait};
pub use self::version::{Epoch, Position, Version};
