//! System V shared memory segments and semaphore sets that another process has created.

use std::ptr::null_mut;

use nix::errno::Errno;
use nix::Result;

/// The id of a shared memory segment.
#[derive(Clone, Copy, Debug)]
pub struct Segment(pub i32);

/// The id of a semaphore set.
#[derive(Clone, Copy, Debug)]
pub struct SemaphoreSet(pub i32);

impl Segment {
    /// Finds the segment with this key. Not even the key `IPC_PRIVATE` creates one, because the call passes size 0 and
    /// the kernel creates no empty segment.
    pub fn find(key: u32) -> Result<Segment> {
        // SAFETY: takes no pointer.
        Errno::result(unsafe { libc::shmget(key as libc::key_t, 0, 0) }).map(Segment)
    }

    /// Its size, owner and creator.
    pub fn status(self) -> Result<libc::shmid_ds> {
        // SAFETY: the structure consists of integers, and outlives the call that fills it.
        unsafe {
            let mut status = std::mem::zeroed();
            Errno::result(libc::shmctl(self.0, libc::IPC_STAT, &raw mut status)).map(|_| status)
        }
    }

    /// Marks the segment for removal, which releases its key. The kernel frees the memory when the last process
    /// detaches.
    pub fn remove(self) -> Result<()> {
        // SAFETY: this command ignores the pointer.
        Errno::result(unsafe { libc::shmctl(self.0, libc::IPC_RMID, null_mut()) }).map(drop)
    }
}

impl SemaphoreSet {
    /// Finds the set with this key. Not even the key `IPC_PRIVATE` creates one, because the call asks for 0 semaphores
    /// and the kernel creates no empty set.
    pub fn find(key: u32) -> Result<SemaphoreSet> {
        // SAFETY: takes no pointer.
        Errno::result(unsafe { libc::semget(key as libc::key_t, 0, 0) }).map(SemaphoreSet)
    }

    /// Its size, owner and time of last use.
    pub fn status(self) -> Result<libc::semid_ds> {
        // SAFETY: the structure consists of integers, and outlives the call that fills it.
        unsafe {
            let mut status: libc::semid_ds = std::mem::zeroed();
            Errno::result(libc::semctl(self.0, 0, libc::IPC_STAT, &raw mut status)).map(|_| status)
        }
    }

    /// Changes its owner.
    pub fn set_owner(self, uid: u32, gid: u32) -> Result<()> {
        let mut status = self.status()?;
        (status.sem_perm.uid, status.sem_perm.gid) = (uid, gid);
        // SAFETY: `status` outlives the call.
        Errno::result(unsafe { libc::semctl(self.0, 0, libc::IPC_SET, &raw mut status) }).map(drop)
    }

    /// Adds to a semaphore without blocking; `EAGAIN` if it would become negative.
    pub fn add(self, index: u16, amount: i16) -> Result<()> {
        self.apply(&mut [libc::sembuf { sem_num: index, sem_op: amount, sem_flg: libc::IPC_NOWAIT as i16 }])
    }

    /// Blocks until a semaphore is positive, and leaves it unchanged.
    pub fn wait(self, index: u16) -> Result<()> {
        // The kernel applies both operations atomically, once the decrement is possible.
        self.apply(&mut [-1, 1].map(|sem_op| libc::sembuf { sem_num: index, sem_op, sem_flg: 0 }))
    }

    /// Removes the set, which ends all waits on it.
    pub fn remove(self) -> Result<()> {
        // SAFETY: this command takes no argument.
        Errno::result(unsafe { libc::semctl(self.0, 0, libc::IPC_RMID) }).map(drop)
    }

    fn apply(self, operations: &mut [libc::sembuf]) -> Result<()> {
        // SAFETY: pointer and length are those of a slice.
        Errno::result(unsafe { libc::semop(self.0, operations.as_mut_ptr(), operations.len()) }).map(drop)
    }
}
