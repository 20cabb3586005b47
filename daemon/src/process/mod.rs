//! The daemon as a process: one instance per run directory, going into the background, limits
//! and scheduling, what must survive a restart, telling the service manager.

mod background;
mod instance;
mod memory;
mod privileges;
mod state;
mod writer;

pub use background::{into_background, Background};
pub use instance::Instance;
pub use memory::usable as usable_memory;
pub use privileges::prepare;
pub use state::State;
pub use writer::Writer;
