//! Stateless codecs: Totem frames, service headers and synchronization messages.

pub mod acknowledgement;
pub mod bundle;
pub mod commit;
pub mod frame;
pub mod join;
pub mod note;
pub mod service;
pub mod status;
pub mod sync;
pub mod token;

#[cfg(test)]
mod tests;
