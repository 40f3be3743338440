//! The settings of password and key pair generators, and the generation ("drawing") of their random values.

use crate::error::ControlError;
use crate::services::blocking;
use formwork_core_model::generator::KEY_PAIR;
use formwork_core_model::{ErrorCode, Json, Secret, TypeName};
use formwork_secret::{Draw as _, SystemDraw};
use rsa::pkcs8::{EncodePrivateKey as _, EncodePublicKey as _, LineEnding};
use serde::Deserialize;
use serde_json::json;
use std::ops::RangeInclusive;

const LENGTHS: RangeInclusive<usize> = 16..=1024;
const KEY_SIZES: [usize; 3] = [2048, 3072, 4096];

/// The settings that decide which values a generator draws.
#[derive(Debug, PartialEq, Eq)]
pub enum Settings {
    Password(Password),
    KeyPair(KeyPair),
}

/// The settings of a password. The defaults are those of `formae.PasswordGenerator`.
#[derive(Debug, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "independent settings, not states")]
pub struct Password {
    length: usize,
    uppercase: bool,
    lowercase: bool,
    digits: bool,
    symbols: bool,
    exclude_characters: String,
    require_each_included_type: bool,
}

/// Settings are equal if they allow the same passwords, so that another spelling replaces no value.
impl PartialEq for Password {
    fn eq(&self, other: &Self) -> bool {
        self.length == other.length
            && self.require_each_included_type == other.require_each_included_type
            && self.alphabets() == other.alphabets()
    }
}

impl Eq for Password {}

impl Default for Password {
    fn default() -> Self {
        Self {
            length: 32,
            uppercase: true,
            lowercase: true,
            digits: true,
            symbols: false,
            exclude_characters: String::new(),
            require_each_included_type: true,
        }
    }
}

/// The settings of an RSA key pair.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct KeyPair {
    bits: usize,
}

impl Default for KeyPair {
    fn default() -> Self {
        Self { bits: KEY_SIZES[0] }
    }
}

/// A setting with which nothing can be drawn.
#[derive(Debug)]
pub struct InvalidSetting {
    /// The property, if one is to blame.
    pub(super) property: Option<&'static str>,
    pub(super) message: String,
}

impl InvalidSetting {
    fn at(property: &'static str, message: String) -> Self {
        Self { property: Some(property), message }
    }
}

impl Settings {
    /// Reads and checks the settings among a generator's properties.
    pub fn read(type_name: &TypeName, properties: &Json) -> Result<Self, InvalidSetting> {
        let unreadable = |error: serde_json::Error| InvalidSetting {
            property: None,
            message: format!("The settings of a generator are not valid: {error}"),
        };
        if type_name.as_str() != KEY_PAIR {
            let password = Password::deserialize(properties).map_err(unreadable)?;
            password.check()?;
            return Ok(Self::Password(password));
        }
        let pair = KeyPair::deserialize(properties).map_err(unreadable)?;
        if !KEY_SIZES.contains(&pair.bits) {
            return Err(InvalidSetting::at("bits", "`bits` must be 2048, 3072 or 4096".to_owned()));
        }
        Ok(Self::KeyPair(pair))
    }

    /// Values like those of a draw, for providers to plan with.
    pub async fn dummy_value(self) -> Result<Secret<Json>, ControlError> {
        match self {
            Self::Password(password) => Ok(Secret::new(json!({ "value": password.dummy_value() }))),
            Self::KeyPair(_) => {
                let drawn = blocking::spawn(move || self.draw()).await?;
                drawn.map_err(|message| ControlError::new(ErrorCode::InternalError, message))
            }
        }
    }

    /// Draws the values, by the names of their outputs. A key pair can take seconds.
    pub(super) fn draw(&self) -> Result<Secret<Json>, String> {
        match self {
            Self::Password(password) => Ok(Secret::new(json!({ "value": password.draw().expose() }))),
            Self::KeyPair(pair) => {
                pair.draw().map_err(|error| format!("cannot generate a key pair: {error}"))
            }
        }
    }
}

impl Password {
    /// The kinds of characters that are switched on, each with its setting and without the excluded ones.
    fn alphabets(&self) -> Vec<(&'static str, Vec<char>)> {
        let kinds = [
            ("uppercase", self.uppercase, "ABCDEFGHIJKLMNOPQRSTUVWXYZ"),
            ("lowercase", self.lowercase, "abcdefghijklmnopqrstuvwxyz"),
            ("digits", self.digits, "0123456789"),
            ("symbols", self.symbols, "!#$%&()*+-/<=>?@[]^_{|}~"),
        ];
        let mut alphabets = Vec::new();
        for (setting, is_on, characters) in kinds {
            if is_on {
                let allowed =
                    characters.chars().filter(|character| !self.exclude_characters.contains(*character));
                alphabets.push((setting, allowed.collect()));
            }
        }
        alphabets
    }

    fn check(&self) -> Result<(), InvalidSetting> {
        if !LENGTHS.contains(&self.length) {
            let message = format!("`length` must be from {} to {}", LENGTHS.start(), LENGTHS.end());
            return Err(InvalidSetting::at("length", message));
        }
        let alphabets = self.alphabets();
        if alphabets.is_empty() {
            let message = "One of `uppercase`, `lowercase`, `digits` and `symbols` must be true".to_owned();
            return Err(InvalidSetting::at("lowercase", message));
        }
        if let Some((setting, _)) = alphabets.iter().find(|(_, alphabet)| alphabet.is_empty()) {
            let message =
                format!("`excludeCharacters` leaves no character for `{setting}`: set that to false");
            return Err(InvalidSetting::at("excludeCharacters", message));
        }
        Ok(())
    }

    /// A password that could be drawn. It has each kind of character and as many symbols as fit, so that a provider which
    /// rejects one does so in every plan, and not by chance.
    fn dummy_value(&self) -> String {
        let alphabets = self.alphabets();
        let one_of_each = alphabets.iter().filter_map(|(_, alphabet)| alphabet.last());
        let symbols_first = alphabets.iter().rev().flat_map(|(_, alphabet)| alphabet);
        one_of_each.chain(symbols_first.cycle()).take(self.length).collect()
    }

    /// Draws again until no kind is missing, so that all acceptable passwords are equally likely. Even if a kind has one
    /// character left, about one draw in six has it.
    fn draw(&self) -> Secret<String> {
        let alphabets = self.alphabets();
        let all: Vec<char> = alphabets.iter().flat_map(|(_, alphabet)| alphabet).copied().collect();
        loop {
            let password: Secret<String> =
                Secret::new((0..self.length).map(|_| all[SystemDraw.place(all.len())]).collect());
            let has_all =
                alphabets.iter().all(|(_, alphabet)| password.expose().contains(alphabet.as_slice()));
            if has_all || !self.require_each_included_type {
                return password;
            }
        }
    }
}

impl KeyPair {
    fn draw(&self) -> Result<Secret<Json>, String> {
        let private = rsa::PrivateKey::new(&mut rand::rng(), self.bits).map_err(|error| error.to_string())?;
        let public = rsa::PublicKey::from(&private);
        let private = private.to_pkcs8_pem(LineEnding::LF).map_err(|error| error.to_string())?;
        let public = public.to_public_key_pem(LineEnding::LF).map_err(|error| error.to_string())?;
        Ok(Secret::new(json!({ "privateKey": private.as_str(), "publicKey": public })))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::generator::PASSWORD;
    use rsa::pkcs8::{DecodePrivateKey as _, DecodePublicKey as _};

    fn password(settings: &Json) -> String {
        let values = Settings::read(&PASSWORD.into(), settings).unwrap().draw().unwrap();
        values.expose()["value"].as_str().unwrap().to_owned()
    }

    #[test]
    fn a_password_has_each_kind_that_is_switched_on_and_no_excluded_character() {
        let default = password(&json!({}));
        assert!(default.len() == 32 && default.chars().all(|character| character.is_ascii_alphanumeric()));
        for _ in 0..50 {
            let drawn = password(
                &json!({ "length": 16, "uppercase": false, "symbols": true, "excludeCharacters": "012345689" }),
            );
            assert_eq!(drawn.len(), 16);
            assert!(
                drawn.contains('7') && drawn.contains(|character: char| character.is_ascii_punctuation())
            );
            assert!(
                !drawn
                    .contains(|character: char| character.is_uppercase() || "012345689".contains(character))
            );
        }
    }

    #[test]
    fn settings_that_allow_no_value_name_their_property() {
        let cases = [
            (PASSWORD, json!({ "length": 15 }), "length"),
            (PASSWORD, json!({ "uppercase": false, "lowercase": false, "digits": false }), "lowercase"),
            (PASSWORD, json!({ "excludeCharacters": "0123456789" }), "excludeCharacters"),
            (KEY_PAIR, json!({ "bits": 1024 }), "bits"),
        ];
        for (type_name, settings, property) in cases {
            assert_eq!(Settings::read(&type_name.into(), &settings).unwrap_err().property, Some(property));
        }
    }

    #[test]
    fn the_keys_of_a_pair_belong_together() {
        let values = Settings::read(&KEY_PAIR.into(), &json!({})).unwrap().draw().unwrap();
        let pem = |name: &str| values.expose()[name].as_str().unwrap().to_owned();
        let private = rsa::PrivateKey::from_pkcs8_pem(&pem("privateKey")).unwrap();
        assert_eq!(
            rsa::PublicKey::from_public_key_pem(&pem("publicKey")).unwrap(),
            rsa::PublicKey::from(&private)
        );
    }
}
