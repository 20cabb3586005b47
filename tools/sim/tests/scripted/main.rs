//! Simulator tests with scripted faults. They form one test binary, so that their shared code is compiled once.

mod bad_paths;
mod classic;
mod conflicts;
mod congestion;
mod deliveries;
mod failover;
mod large;
mod link_choice;
mod links;
mod merges;
mod overlap;
mod partitions;
mod pauses;
mod prompt;
mod readers;
mod relay;
mod replay;
mod restarts;
mod safe;
mod second_faults;
mod seeds;
mod tolerance;
mod traffic;
mod transfers;
mod waits;
mod wrap;
