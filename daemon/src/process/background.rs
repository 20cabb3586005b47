//! Daemonizes the process. The parent waits for the child, and exits successfully only once clients can connect, so the
//! caller learns whether the start worked.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};

use nix::sys::wait::{waitpid, WaitStatus};
use nix::unistd::{dup2_stderr, dup2_stdin, dup2_stdout, pipe, setsid, Pid};

use crate::error::{exit, Error};
use crate::sys::fork::fork;

/// The daemon's end of the pipe to its waiting parent.
#[derive(Debug)]
pub struct Background {
    starter: File,
}

/// Forks, and returns in the child. The parent waits for the child's result and exits.
pub fn into_background() -> Result<Background, Error> {
    let (read, write) = pipe().map_err(|errno| Error::Fork(errno.into()))?;
    match fork().map_err(Error::Fork)? {
        Some(child) => {
            drop(write);
            let status = wait(File::from(read), Pid::from_raw(child));
            std::process::exit(i32::from(status));
        }
        None => {
            drop(read);
            setsid().map_err(|errno| Error::Detach(errno.into()))?;
            Ok(Background { starter: File::from(write) })
        }
    }
}

/// Waits until the child is ready or has exited, and returns the parent's exit status.
fn wait(mut ready_pipe: File, child: Pid) -> u8 {
    let mut byte = [0];
    if ready_pipe.read_exact(&mut byte).is_ok() {
        return byte[0];
    }
    // The child closed the pipe without reporting readiness, so the start has failed even if its status is 0.
    match waitpid(child, None) {
        Ok(WaitStatus::Exited(_, status)) => u8::try_from(status).unwrap_or(exit::FATAL).max(1),
        _ => exit::FATAL,
    }
}

impl Background {
    /// Redirects the standard streams to `/dev/null`, and lets the parent exit successfully. Until this call, errors
    /// still appear on the caller's terminal.
    pub fn ready(mut self) -> Result<(), Error> {
        detach().map_err(Error::Detach)?;
        // A failed write is ignored, because the parent may have been killed already.
        let _sent = self.starter.write_all(&[0]);
        Ok(())
    }
}

fn detach() -> io::Result<()> {
    let null = OpenOptions::new().read(true).write(true).open("/dev/null")?;
    dup2_stdin(&null)?;
    dup2_stdout(&null)?;
    dup2_stderr(&null)?;
    Ok(())
}
