//! Tests every compression model with frames that libknet 1.25 compressed, and with bad input.

use super::super::crypto::tests::golden;
use super::*;

/// The compressed frame of a captured knet packet. It follows the header of 14 bytes, whose byte 8 names the model.
fn captured(model: Model) -> Vec<u8> {
    let mut packet = golden(&format!("{model}.plain"));
    assert_eq!(packet[8], model.id());
    packet.split_off(14)
}

fn alphabet(len: usize) -> Vec<u8> {
    (b'a'..=b'z').cycle().take(len).collect()
}

/// Pseudo-random bytes below `symbols`.
fn noise(len: usize, symbols: u32) -> Vec<u8> {
    let states = std::iter::successors(Some(symbols), |x| Some(x.wrapping_mul(1_664_525).wrapping_add(1_013_904_223)));
    states.map(|state| ((state >> 24) % symbols) as u8).take(len).collect()
}

fn compress(model: Model, level: i32, frame: &[u8]) -> Option<Vec<u8>> {
    Compressor::new(Compression { model, threshold: 0, level }).compress(frame).map(<[u8]>::to_vec)
}

#[test]
fn captured_frames_decode() {
    let mut decompressor = Decompressor::default();
    for model in Model::ALL {
        let frame = decompressor.decompress(model.id(), &captured(model)).expect("a frame");
        // Each captured frame ends with a message of 3000 letters.
        assert_eq!((frame.len(), &frame[244..]), (3244, &alphabet(3000)[..]), "{model}");
    }
    assert_eq!(decompressor.decompress(8, b"data"), Err(DecompressError::UnknownModel(8)));
}

#[test]
fn frames_round_trip_at_valid_and_invalid_levels() {
    let mut decompressor = Decompressor::default();
    for model in Model::ALL {
        for (level, symbols) in [(-5, 1), (1, 2), (9, 17), (999, 256)] {
            let frame = noise(1500, symbols).repeat(3);
            let data = compress(model, level, &frame).expect("it shrinks");
            assert_eq!(decompressor.decompress(model.id(), &data), Ok(&frame[..]), "{model} {level}");
        }
    }
}

#[test]
fn short_and_incompressible_frames_are_left_alone() {
    for model in Model::ALL {
        assert_eq!([100, 101].map(|len| compress(model, 1, &vec![0; len]).is_some()), [false, true], "{model}");
        assert_eq!(compress(model, 1, &noise(1400, 256)), None, "{model}");
        assert_eq!(Compressor::new(Compression { model, threshold: 500, level: 1 }).compress(&[0; 500]), None);
    }
}

#[test]
fn output_is_limited_to_one_frame() {
    let mut decompressor = Decompressor::default();
    for model in Model::ALL {
        for len in [FRAME_MAX, FRAME_MAX + 1, 3 * FRAME_MAX] {
            let data = compress(model, 1, &vec![7; len]).expect("it shrinks");
            let expected = if len == FRAME_MAX { Ok(len) } else { Err(DecompressError::Invalid(model)) };
            assert_eq!(decompressor.decompress(model.id(), &data).map(<[u8]>::len), expected, "{model}");
        }
    }
}

#[test]
fn damaged_input_does_not_affect_later_frames() {
    let mut decompressor = Decompressor::default();
    for model in Model::ALL {
        let data = captured(model);
        let frame = decompressor.decompress(model.id(), &data).expect("a frame").to_vec();
        for at in 0..data.len() {
            assert_ne!(decompressor.decompress(model.id(), &data[..at]), Ok(&frame[..]), "{model} cut at {at}");
            for mask in [0x01, 0x80, 0xff] {
                let mut damaged = data.clone();
                damaged[at] ^= mask;
                // Most formats have no checksum, so this may succeed. It must not panic.
                let _either = decompressor.decompress(model.id(), &damaged);
            }
        }
        assert_eq!(decompressor.decompress(model.id(), &data), Ok(&frame[..]));
    }
}
