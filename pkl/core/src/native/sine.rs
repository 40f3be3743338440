//! Sine and cosine by the polynomials of fdlibm, in its order of operations, which Java's `StrictMath` prescribes.
//! The crate `libm` has a later order, whose last bit differs now and then.

#![expect(clippy::excessive_precision, reason = "the coefficients as they are published")]

use std::f64::consts::{FRAC_2_PI, FRAC_PI_2, FRAC_PI_4};

const SINE: [f64; 6] = [
    -1.666_666_666_666_663_243_48e-1,
    8.333_333_333_322_489_461_24e-3,
    -1.984_126_982_985_794_931_34e-4,
    2.755_731_370_707_006_767_89e-6,
    -2.505_076_025_340_686_341_95e-8,
    1.589_690_995_211_550_102_21e-10,
];
const COSINE: [f64; 6] = [
    4.166_666_666_666_660_190_37e-2,
    -1.388_888_888_887_410_957_49e-3,
    2.480_158_728_947_672_941_78e-5,
    -2.755_731_435_139_066_330_35e-7,
    2.087_572_321_298_174_827_90e-9,
    -1.135_964_755_778_819_482_65e-11,
];
/// Half of π in pieces of 33 bits, each with all that remains after it.
const HALF_PI: [(f64, f64); 3] = [
    (1.570_796_326_734_125_614_17, 6.077_100_506_506_192_249_32e-11),
    (6.077_100_506_303_965_976_60e-11, 2.022_266_248_795_950_631_54e-21),
    (2.022_266_248_711_166_455_80e-21, 8.478_427_660_368_899_569_97e-32),
];
/// Up to here those pieces are exact enough.
const LARGEST: f64 = 524_288.0 * FRAC_PI_2;

pub(super) fn sin(x: f64) -> f64 {
    match reduced(x.abs()) {
        Some((quadrant, angle)) => in_quadrant(quadrant, angle) * x.signum(),
        None => libm::sin(x),
    }
}

pub(super) fn cos(x: f64) -> f64 {
    reduced(x.abs()).map_or_else(|| libm::cos(x), |(quadrant, angle)| in_quadrant(quadrant + 1, angle))
}

/// A number and, if it was reduced, what rounding took from it.
type Angle = (f64, Option<f64>);

/// The sine of `quadrant` right angles plus `angle`.
fn in_quadrant(quadrant: u32, angle: Angle) -> f64 {
    let value = if quadrant.is_multiple_of(2) { near_sine(angle) } else { near_cosine(angle) };
    if quadrant % 4 < 2 { value } else { -value }
}

/// The upper 32 bits of a float's magnitude: its exponent and the first 20 bits of its fraction.
fn high_word(x: f64) -> u64 {
    x.abs().to_bits() >> 32
}

/// Range reduction: the nearest number of right angles to a positive `x`, and the remainder. `None` for a huge `x`.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the count is below 2^20")]
fn reduced(x: f64) -> Option<(u32, Angle)> {
    if high_word(x) <= high_word(FRAC_PI_4) {
        return Some((0, (x, None)));
    }
    if high_word(x) > high_word(LARGEST) {
        return None;
    }
    let count = (x * FRAC_2_PI + 0.5).floor();
    let mut rest = x - count * HALF_PI[0].0;
    let mut tail = count * HALF_PI[0].1;
    // The subtraction may have cancelled many bits. If so, refine it with further pieces of π/2.
    if count >= 32.0 || high_word(x) == high_word(count * FRAC_PI_2) {
        for ((piece, after), most_lost) in HALF_PI[1..].iter().zip([16, 49]) {
            if (high_word(x) >> 20).saturating_sub(high_word(rest - tail) >> 20) <= most_lost {
                break;
            }
            let before = rest;
            let part = count * piece;
            rest = before - part;
            tail = count * after - ((before - rest) - part);
        }
    }
    let angle = rest - tail;
    Some((count as u32, (angle, Some((rest - angle) - tail))))
}

/// Evaluates a polynomial in `square` by Horner's rule. The constant coefficient comes first.
fn polynomial(coefficients: &[f64], square: f64) -> f64 {
    coefficients.iter().rev().fold(0.0, |sum, coefficient| coefficient + square * sum)
}

/// The sine of an angle of at most about π/4.
fn near_sine((x, tail): Angle) -> f64 {
    let square = x * x;
    let cube = square * x;
    let higher = polynomial(&SINE[1..], square);
    match tail {
        None => x + cube * (SINE[0] + square * higher),
        Some(tail) => x - ((square * (0.5 * tail - cube * higher) - tail) - cube * SINE[0]),
    }
}

/// The cosine of an angle of at most about π/4.
fn near_cosine((x, tail): Angle) -> f64 {
    let square = x * x;
    let higher = square * (square * polynomial(&COSINE, square)) - x * tail.unwrap_or(0.0);
    // About a quarter of the angle is taken from both terms, so that the subtraction is exact.
    let quarter = match high_word(x) {
        ..0x3fd3_3333 => 0.0,
        high @ 0x3fd3_3333..=0x3fe9_0000 => f64::from_bits((high - 0x0020_0000) << 32),
        _ => 0.281_25,
    };
    (1.0 - quarter) - ((0.5 * square - quarter) - higher)
}
