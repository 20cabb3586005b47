//! A simulated disk with a page cache. It loses and tears what was not synced, damages what was, and can fail.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use evensong_lab::dice::Dice;
use parking_lot::Mutex;

use super::trace;
use crate::replica::disk::{File, Files};
use crate::replica::public::Source;

/// A torn write is kept or lost in parts of this size. Real sectors are larger, but so are real batches.
const SECTOR: usize = 64;

/// The errors that can strike any single operation.
pub const ERRORS: [ErrorKind; 7] = [
    ErrorKind::Other,
    ErrorKind::StorageFull,
    ErrorKind::NotFound,
    ErrorKind::PermissionDenied,
    ErrorKind::Interrupted,
    ErrorKind::UnexpectedEof,
    ErrorKind::OutOfMemory,
];

/// Syncs that the disk silently omits, to show that the checks notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Omitted {
    /// Those of the files whose names begin like this.
    Files(&'static str),
    Directory,
}

#[derive(Clone)]
pub struct Disk(Arc<Mutex<Platter>>);

struct Platter {
    dice: Dice,
    inodes: Vec<Inode>,
    /// The names as programs see them, and as they are on the platter.
    names: BTreeMap<String, usize>,
    synced_names: BTreeMap<String, usize>,
    /// The changes of names since the last sync.
    links: Vec<Link>,
    /// How many further changes succeed. All later ones fail, as on a full or broken disk.
    fails_after: Option<usize>,
    /// How many further operations of any kind succeed, and the error of the next one.
    glitch: Option<(usize, ErrorKind)>,
    /// How many bytes all files may have.
    capacity: Option<usize>,
    /// Whether the current release has opened it.
    is_migrated: bool,
    omitted: Option<Omitted>,
}

/// An atomic change of names: one that goes, and one that comes with its inode.
type Link = (Option<String>, Option<(String, usize)>);

#[derive(Default)]
struct Inode {
    cached: Vec<u8>,
    synced: Vec<u8>,
    dirty: Vec<Change>,
}

enum Change {
    Write(usize, Vec<u8>),
    Truncate(usize),
}

impl Change {
    fn apply(&self, file: &mut Vec<u8>) {
        match self {
            Change::Write(offset, bytes) => {
                file.resize(file.len().max(offset + bytes.len()), 0);
                file[*offset..][..bytes.len()].copy_from_slice(bytes);
            }
            Change::Truncate(size) => file.resize(*size, 0),
        }
    }
}

impl Inode {
    fn change(&mut self, change: Change) {
        change.apply(&mut self.cached);
        self.dirty.push(change);
    }

    fn sync(&mut self) {
        for change in self.dirty.drain(..) {
            change.apply(&mut self.synced);
        }
    }

    /// Writes some of the changes, or parts of them, and forgets the rest.
    fn sync_at_random(&mut self, dice: &mut Dice) {
        for change in self.dirty.drain(..) {
            match (dice.below(3), change) {
                (0, _) => {}
                (1, Change::Write(offset, bytes)) => {
                    for (number, sector) in bytes.chunks(SECTOR).enumerate() {
                        if dice.below(3) == 0 {
                            continue;
                        }
                        Change::Write(offset + number * SECTOR, sector.to_vec()).apply(&mut self.synced);
                    }
                }
                (_, change) => change.apply(&mut self.synced),
            }
        }
    }
}

impl Platter {
    fn operate(&mut self) -> io::Result<()> {
        match &mut self.glitch {
            Some((0, kind)) => {
                let error = io::Error::from(*kind);
                self.glitch = None;
                return Err(error);
            }
            Some((left, _)) => *left -= 1,
            None => {}
        }
        Ok(())
    }

    /// Decides on an operation that changes something.
    fn permit(&mut self) -> io::Result<()> {
        self.operate()?;
        match &mut self.fails_after {
            Some(0) => return Err(ErrorKind::StorageFull.into()),
            Some(left) => *left -= 1,
            None => {}
        }
        Ok(())
    }

    fn link(&mut self, old: Option<&str>, new: Option<(&str, usize)>) {
        let link = (old.map(str::to_owned), new.map(|(name, inode)| (name.to_owned(), inode)));
        relink(&mut self.names, link.clone());
        self.links.push(link);
    }

    fn inode(&self, name: &str) -> io::Result<usize> {
        self.names.get(name).copied().ok_or(ErrorKind::NotFound.into())
    }

    fn used(&self) -> usize {
        let inodes = BTreeSet::from_iter(self.names.values());
        inodes.into_iter().map(|inode| self.inodes[*inode].cached.len()).sum()
    }

    fn sync_names(&mut self) {
        self.links.clear();
        self.synced_names = self.names.clone();
    }
}

fn relink(names: &mut BTreeMap<String, usize>, (old, new): Link) {
    if let Some(old) = old {
        names.remove(&old);
    }
    names.extend(new);
}

impl Disk {
    pub fn new(seed: u64, omitted: Option<Omitted>) -> Disk {
        let (names, synced_names) = Default::default();
        let (inodes, links) = Default::default();
        let (fails_after, glitch, capacity) = Default::default();
        let platter = Platter {
            dice: Dice(seed),
            inodes,
            names,
            synced_names,
            links,
            fails_after,
            glitch,
            capacity,
            is_migrated: false,
            omitted,
        };
        Disk(Arc::new(Mutex::new(platter)))
    }

    pub fn fail_after(&self, changes: Option<usize>) {
        self.0.lock().fails_after = changes;
    }

    pub fn set_glitch(&self, glitch: Option<(usize, ErrorKind)>) {
        self.0.lock().glitch = glitch;
    }

    pub fn awaits_glitch(&self) -> bool {
        self.0.lock().glitch.is_some()
    }

    pub fn mark_migrated(&self) {
        self.0.lock().is_migrated = true;
    }

    pub fn is_migrated(&self) -> bool {
        self.0.lock().is_migrated
    }

    pub fn set_capacity(&self, capacity: Option<usize>) {
        self.0.lock().capacity = capacity;
    }

    pub fn used(&self) -> usize {
        self.0.lock().used()
    }

    /// A new disk with the files in a subdirectory, whose name must end in a slash, or with all files.
    pub fn copy(&self, subdirectory: &str) -> Disk {
        let platter = self.0.lock();
        let copy = Disk::new(1, platter.omitted);
        for (name, inode) in &platter.names {
            let Some(name) = name.strip_prefix(subdirectory) else { continue };
            copy.create(name).expect("a file").write(0, &platter.inodes[*inode].cached).expect("space");
        }
        copy.write_back();
        copy
    }

    pub fn subdirectories(&self) -> BTreeSet<String> {
        let platter = self.0.lock();
        platter.names.keys().filter_map(|name| Some(format!("{}/", name.split_once('/')?.0))).collect()
    }

    /// Deletes the files whose names begin like this.
    pub fn delete_all(&self, prefix: &str) {
        let mut platter = self.0.lock();
        platter.sync_names();
        platter.names.retain(|name, _| !name.starts_with(prefix));
        platter.sync_names();
    }

    pub fn has_failed(&self) -> bool {
        self.0.lock().fails_after == Some(0)
    }

    pub fn cut_power(&self) {
        let Platter { dice, inodes, names, synced_names, links, .. } = &mut *self.0.lock();
        for link in links.drain(..) {
            if dice.below(2) == 0 {
                relink(synced_names, link);
            }
        }
        names.clone_from(synced_names);
        for inode in names.values() {
            let inode = &mut inodes[*inode];
            inode.sync_at_random(dice);
            inode.cached.clone_from(&inode.synced);
        }
    }

    /// Writes the whole cache back, as the kernel does after a while.
    pub fn write_back(&self) {
        let platter = &mut *self.0.lock();
        for inode in platter.inodes.iter_mut() {
            inode.sync();
        }
        platter.sync_names();
    }

    /// The size of each file, also of those in subdirectories.
    pub fn sizes(&self) -> BTreeMap<String, usize> {
        let platter = self.0.lock();
        platter.names.iter().map(|(name, inode)| (name.clone(), platter.inodes[*inode].cached.len())).collect()
    }

    /// Changes a file behind the replica's back, in the cache and on the platter.
    pub fn edit(&self, name: &str, edit: impl Fn(&mut Vec<u8>)) {
        let mut platter = self.0.lock();
        let inode = platter.inode(name).expect("a file");
        edit(&mut platter.inodes[inode].cached);
        edit(&mut platter.inodes[inode].synced);
    }

    pub fn delete(&self, name: &str) {
        let mut platter = self.0.lock();
        platter.names.remove(name);
        platter.synced_names.remove(name);
    }

    /// Flips a bit of a file, cuts it short, zeroes a part of it, or deletes it.
    pub fn damage(&self, dice: &mut Dice) {
        self.write_back();
        let files = Vec::from_iter(self.sizes().into_iter().filter(|(name, size)| !name.contains('/') && *size > 0));
        let Some((name, size)) = files.get(dice.below(files.len().max(1))) else { return };
        let at = dice.below(*size);
        match dice.below(4) {
            0 => self.edit(name, |bytes| {
                if let Some(byte) = bytes.get_mut(at) {
                    *byte ^= 4;
                }
            }),
            1 => self.edit(name, |bytes| bytes.truncate(at)),
            2 => self.edit(name, |bytes| {
                for byte in bytes.iter_mut().skip(at).take(8 * SECTOR) {
                    *byte = 0;
                }
            }),
            _ => self.delete(name),
        }
    }

    fn handle(&self, name: &str, inode: usize) -> Arc<dyn File> {
        Arc::new(Handle { disk: self.clone(), name: name.to_owned(), inode })
    }
}

impl Files for Disk {
    fn list(&self) -> io::Result<Vec<String>> {
        trace::record("list", &[], &[]);
        let mut platter = self.0.lock();
        platter.operate()?;
        let mut names = Vec::from_iter(platter.names.keys().filter_map(|name| name.split('/').next()));
        names.dedup();
        Ok(names.into_iter().map(str::to_owned).collect())
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn File>> {
        trace::record_text("create", &[], name);
        let mut platter = self.0.lock();
        platter.permit()?;
        let inode = platter.inodes.len();
        platter.inodes.push(Inode::default());
        platter.link(None, Some((name, inode)));
        Ok(self.handle(name, inode))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        trace::record_text("open", &[], name);
        let mut platter = self.0.lock();
        platter.operate()?;
        Ok(self.handle(name, platter.inode(name)?))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        trace::record_text("remove", &[], name);
        let mut platter = self.0.lock();
        // A file that is said to be absent is so.
        match platter.permit() {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => platter.inode(name)?,
        };
        platter.link(Some(name), None);
        Ok(())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        trace::record_text("rename", &[], format_args!("{from} {to}"));
        let mut platter = self.0.lock();
        platter.permit()?;
        let inode = platter.inode(from)?;
        platter.link(Some(from), Some((to, inode)));
        Ok(())
    }

    fn move_into(&self, name: &str, subdirectory: &str) -> io::Result<()> {
        self.rename(name, &format!("{subdirectory}/{name}"))
    }

    fn link_into(&self, names: &[String], subdirectory: &str) -> io::Result<()> {
        trace::record_text("link", &[], subdirectory);
        let mut platter = self.0.lock();
        for name in names {
            platter.permit()?;
            let inode = platter.inode(name)?;
            platter.link(None, Some((&format!("{subdirectory}/{name}"), inode)));
        }
        Ok(())
    }

    fn path(&self) -> &Path {
        Path::new("simulated")
    }

    fn sync(&self) -> io::Result<()> {
        trace::record("sync directory", &[], &[]);
        let mut platter = self.0.lock();
        platter.permit()?;
        if platter.omitted != Some(Omitted::Directory) {
            platter.sync_names();
        }
        Ok(())
    }
}

struct Handle {
    disk: Disk,
    name: String,
    inode: usize,
}

impl Source for Handle {
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        trace::record("read", &[self.inode as u64, offset, buffer.len() as u64], &[]);
        let mut platter = self.disk.0.lock();
        platter.operate()?;
        let bytes = platter.inodes[self.inode].cached.get(offset as usize..offset as usize + buffer.len());
        buffer.copy_from_slice(bytes.ok_or(ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn as_std(&self) -> Option<&std::fs::File> {
        None
    }
}

impl File for Handle {
    fn size(&self) -> io::Result<u64> {
        let mut platter = self.disk.0.lock();
        platter.operate()?;
        Ok(platter.inodes[self.inode].cached.len() as u64)
    }

    fn is_in_place(&self) -> io::Result<bool> {
        let mut platter = self.disk.0.lock();
        platter.operate()?;
        Ok(platter.names.get(&self.name) == Some(&self.inode))
    }

    /// A write that fails has written a part of its bytes.
    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        trace::record("write", &[self.inode as u64, offset], bytes);
        let mut platter = self.disk.0.lock();
        let growth = (offset as usize + bytes.len()).saturating_sub(platter.inodes[self.inode].cached.len());
        if growth > 0 && platter.capacity.is_some_and(|capacity| platter.used() + growth > capacity) {
            return Err(ErrorKind::StorageFull.into());
        }
        let permitted = platter.permit();
        let len = if permitted.is_ok() { bytes.len() } else { platter.dice.below(bytes.len() + 1) };
        platter.inodes[self.inode].change(Change::Write(offset as usize, bytes[..len].to_vec()));
        permitted
    }

    fn truncate(&self, size: u64) -> io::Result<()> {
        trace::record("truncate", &[self.inode as u64, size], &[]);
        let mut platter = self.disk.0.lock();
        platter.permit()?;
        platter.inodes[self.inode].change(Change::Truncate(size as usize));
        Ok(())
    }

    /// After a sync that fails, the cache keeps bytes that no later sync writes, as on Linux.
    fn sync(&self) -> io::Result<()> {
        trace::record("sync", &[self.inode as u64], &[]);
        let platter = &mut *self.disk.0.lock();
        if let Err(error) = platter.permit() {
            platter.inodes[self.inode].sync_at_random(&mut platter.dice);
            return Err(error);
        }
        if !matches!(platter.omitted, Some(Omitted::Files(prefix)) if self.name.starts_with(prefix)) {
            platter.inodes[self.inode].sync();
        }
        Ok(())
    }
}
