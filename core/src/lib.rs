//! The core of evensong: the Totem ring, knet and the services, as deterministic state machines.
//!
//! The core takes inputs and returns outputs. It uses no socket, file, clock, thread, environment variable or unseeded
//! randomness, so the daemon and the simulator run the same code.

#![forbid(unsafe_code)]

pub mod config;
pub mod containment;
pub mod debug;
pub mod features;
pub mod flight;
pub mod flow;
pub mod frames;
pub mod health;
pub mod input;
pub mod knet;
pub mod links;
pub mod map;
pub mod marks;
pub mod node;
pub mod observation;
pub mod output;
pub mod pack;
pub mod ring;
mod round_trip;
pub mod run;
pub mod seq;
pub mod service;
pub mod stats;
pub mod submit;
pub mod sync;
pub mod time;
pub mod transport;
pub mod votes;
pub mod wire;
