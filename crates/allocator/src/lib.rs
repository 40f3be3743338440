//! The allocator of the `formwork` binary, and the workspace's only `unsafe` code.
//!
//! Small blocks come from mimalloc. It gives a block that another thread frees back to the thread that allocated it, and
//! keeps it there until that thread allocates again. Large values move between many threads, so each would keep its own
//! peak. Large blocks are therefore mapped from the system, and returned to it by whichever thread frees them.

use mimalloc::MiMalloc;
use rustix::mm::{MapFlags, ProtFlags, mmap_anonymous, munmap};
use std::alloc::{GlobalAlloc, Layout};
use std::ptr::{self, null_mut};
use std::sync::atomic::{AtomicPtr, Ordering};

/// The size from which a block is mapped. It is a power of two.
const LARGE: usize = 256 << 10;
/// The alignment that a mapping has on every system.
const PAGE: usize = 4 << 10;

/// One freed mapping of each length from [`LARGE`] to 4 MiB, or null. Without them, a loop that copies a large value
/// would fault in new pages on each turn.
static SPARES: [AtomicPtr<u8>; 5] = [const { AtomicPtr::new(null_mut()) }; 5];

/// The global allocator.
#[derive(Clone, Copy, Debug)]
pub struct Allocator;

/// The length of a block's mapping, or `None` if mimalloc has the block. Pages beyond the block's size are not touched.
#[inline]
fn mapped_length(layout: Layout) -> Option<usize> {
    // A layout has at most `isize::MAX` bytes, so this cannot overflow.
    (layout.size() >= LARGE && layout.align() <= PAGE).then(|| layout.size().next_power_of_two())
}

fn spare(length: usize) -> Option<&'static AtomicPtr<u8>> {
    SPARES.get((length / LARGE).ilog2() as usize)
}

/// A new mapping of zeros, or null.
fn map(length: usize) -> *mut u8 {
    // SAFETY: the system chooses the address, so no existing memory is affected.
    let mapped =
        unsafe { mmap_anonymous(null_mut(), length, ProtFlags::READ | ProtFlags::WRITE, MapFlags::PRIVATE) };
    mapped.map_or(null_mut(), <*mut _>::cast)
}

/// A spare mapping or a new one, or null.
#[cold]
fn acquire(length: usize) -> *mut u8 {
    let taken = spare(length).map(|spare| spare.swap(null_mut(), Ordering::AcqRel));
    taken.filter(|block| !block.is_null()).unwrap_or_else(|| map(length))
}

/// Keeps a mapping as the spare of its length, and unmaps what is left over.
///
/// # Safety
/// `block` is a mapping of this length that is no longer used.
#[cold]
unsafe fn release(block: *mut u8, length: usize) {
    let surplus = spare(length).map_or(block, |spare| spare.swap(block, Ordering::AcqRel));
    if !surplus.is_null() {
        // SAFETY: it is `block` or the previous spare, which has the same length, and only this call has it.
        // A failure leaks the mapping.
        let _ = unsafe { munmap(surplus.cast(), length) };
    }
}

// SAFETY: a block's layout alone decides who owns it, and callers pass the layout that the block was allocated with.
// Nothing here allocates, locks or unwinds.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's guarantees are passed on.
        mapped_length(layout).map_or_else(|| unsafe { MiMalloc.alloc(layout) }, acquire)
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's guarantees are passed on.
        mapped_length(layout).map_or_else(|| unsafe { MiMalloc.alloc_zeroed(layout) }, map)
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        match mapped_length(layout) {
            // SAFETY: a block with this layout is a mapping of this length.
            Some(length) => unsafe { release(block, length) },
            // SAFETY: a block with this layout is mimalloc's.
            None => unsafe { MiMalloc.dealloc(block, layout) },
        }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller guarantees that the new size is valid for the alignment.
        let resized = unsafe { Layout::from_size_align_unchecked(size, layout.align()) };
        match (mapped_length(layout), mapped_length(resized)) {
            // SAFETY: the block is mimalloc's, and stays so.
            (None, None) => unsafe { MiMalloc.realloc(block, layout, size) },
            (Some(old), Some(new)) if old == new => block,
            // Without a copy, which would hold a growing buffer twice.
            #[cfg(target_os = "linux")]
            (Some(old), Some(new)) if spare(new).is_none() => {
                // SAFETY: the block is a mapping of the old length. If this fails, it is unchanged.
                let moved =
                    unsafe { rustix::mm::mremap(block.cast(), old, new, rustix::mm::MremapFlags::MAYMOVE) };
                moved.map_or(null_mut(), <*mut _>::cast)
            }
            // SAFETY: both blocks have the copied bytes and do not overlap. The old one is freed only after the copy.
            _ => unsafe {
                let moved = self.alloc(resized);
                if !moved.is_null() {
                    ptr::copy_nonoverlapping(block, moved, layout.size().min(size));
                    self.dealloc(block, layout);
                }
                moved
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[global_allocator]
    static ALLOCATOR: Allocator = Allocator;

    /// Sizes on both sides of each boundary.
    const SIZES: [usize; 8] =
        [1, LARGE - 1, LARGE, LARGE + 1, 1 << 20, 4 << 20, (4 << 20) + 1, (8 << 20) + 1];

    #[test]
    fn a_block_keeps_its_bytes_from_any_size_to_any_other() {
        let pattern = b"0123456789a".repeat(1 << 20);
        for (from, to) in SIZES.into_iter().flat_map(|from| SIZES.map(|to| (from, to))) {
            let mut block = pattern[..from].to_vec();
            block.truncate(to);
            block.shrink_to_fit();
            block.reserve_exact(to - block.len());
            block.extend_from_slice(&pattern[block.len()..to]);
            assert!(block.capacity() == to && block == pattern[..to], "from {from} to {to}");
        }
    }

    #[test]
    fn a_zeroed_block_is_never_a_used_one() {
        for size in SIZES {
            drop(std::hint::black_box(vec![0xff_u8; size]));
            assert!(std::hint::black_box(vec![0_u8; size]).iter().all(|byte| *byte == 0), "{size}");
        }
    }

    #[test]
    fn a_large_block_has_any_alignment_that_is_asked_for() {
        for align in [1, PAGE, 1 << 16] {
            let layout = Layout::from_size_align(LARGE, align).expect("a layout");
            // SAFETY: the layout is not empty, and the block is freed with it.
            unsafe {
                let block = Allocator.alloc(layout);
                assert!(!block.is_null() && block.addr().is_multiple_of(align), "{align}");
                Allocator.dealloc(block, layout);
            }
        }
    }

    #[test]
    fn a_block_that_the_system_rejects_is_an_error_and_the_old_one_stays() {
        let mut block = vec![7_u8; LARGE];
        assert!(block.try_reserve_exact(1 << 62).is_err() && Vec::<u8>::new().try_reserve(1 << 62).is_err());
        assert!(block.iter().all(|byte| *byte == 7));
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn large_blocks_that_another_thread_frees_return_to_the_system() {
        let resident_megabytes = || {
            let status = std::fs::read_to_string("/proc/self/status").expect("readable");
            let (_, rest) = status.split_once("RssAnon:").expect("a figure");
            rest.split_whitespace().next().and_then(|it| it.parse::<i64>().ok()).expect("kilobytes") >> 10
        };
        // Far more than the other tests of this process use.
        let blocks = vec![vec![1_u8; 1 << 20]; 256];
        let before = resident_megabytes();
        std::thread::spawn(move || drop(blocks)).join().expect("it ends");
        assert!(before - resident_megabytes() > 128);
    }
}
