//! A portal's colors as CSS variables, adjusted so that all text stays readable.

use turnpike_model::portal_site::parse_color;
use turnpike_model::rest::Strings;

type Color = [u8; 3];

const BLACK: Color = [0, 0, 0];
const WHITE: Color = [255, 255, 255];
/// The dark theme's replacements for light colors.
const DARK_BACKGROUND: Color = [18, 23, 29];
const DARK_TEXT: Color = [228, 233, 240];
/// Minimum contrast of body text, as in WCAG's level AAA. Secondary text is derived from it.
const TEXT_CONTRAST: f64 = 7.0;
/// Minimum contrast of other text: WCAG's 4.5, and a margin for tinted backgrounds.
const CONTRAST: f64 = 5.5;
/// Number of steps in which a color approaches black or white.
const STEPS: u8 = 20;

/// The rules that define the variables, with a dark theme for readers who prefer one.
pub(crate) fn variables(colors: &Strings) -> String {
    let dark = rule(colors, true);
    format!("{}@media screen and (prefers-color-scheme:dark){{{dark}}}\n", rule(colors, false))
}

/// Only parsed colors enter the rule, never the author's text.
fn rule(colors: &Strings, is_dark: bool) -> String {
    let given = |name: &str, default| {
        colors.get(name).and_then(|text| parse_color(text)).unwrap_or(default)
    };
    let chosen = given("backgroundColor", WHITE);
    let is_replaced = is_dark && opposite(chosen) == BLACK;
    let surface = |name: &str| {
        let color = given(name, chosen);
        if is_replaced && opposite(color) == BLACK { DARK_BACKGROUND } else { color }
    };
    let background = surface("backgroundColor");
    let header = surface("headerColor");
    let navigation = surface("navigationColor");
    let text = if is_replaced { DARK_TEXT } else { given("textColor", [28, 32, 40]) };
    let text = readable(text, background, TEXT_CONTRAST);
    let accent = readable(given("accentColor", [37, 84, 214]), background, CONTRAST);
    let all = [
        ("background", background),
        ("text", text),
        ("muted", readable(mix(text, background, 0.35), background, CONTRAST)),
        ("surface", mix(background, text, 0.04)),
        ("line", mix(background, text, 0.14)),
        ("accent", accent),
        ("error", readable(given("errorValidationColor", [185, 28, 28]), background, CONTRAST)),
        ("header", header),
        // The logo was drawn for the chosen color.
        ("behind-logo", given("headerColor", chosen)),
        ("on-header", readable(text, header, 2.0 * TEXT_CONTRAST)),
        ("navigation", navigation),
        ("on-navigation", readable(text, navigation, 2.0 * TEXT_CONTRAST)),
    ];
    let all =
        all.map(|(name, [red, green, blue])| format!("--{name}:#{red:02x}{green:02x}{blue:02x};"));
    let scheme = if opposite(background) == WHITE { "dark" } else { "light" };
    format!(":root{{{}color-scheme:{scheme}}}\n", all.concat())
}

/// Moves a color toward black or white until it has the contrast, or until it cannot gain more.
fn readable(color: Color, background: Color, minimum: f64) -> Color {
    let end = opposite(background);
    let mut steps = (0..STEPS).map(|step| mix(color, end, f64::from(step) / f64::from(STEPS)));
    steps.find(|it| contrast(*it, background) >= minimum).unwrap_or(end)
}

/// Black or white, whichever contrasts more with a color.
fn opposite(color: Color) -> Color {
    if contrast(color, BLACK) >= contrast(color, WHITE) { BLACK } else { WHITE }
}

fn mix(from: Color, to: Color, share: f64) -> Color {
    [0, 1, 2]
        .map(|at| (f64::from(from[at]) * (1.0 - share) + f64::from(to[at]) * share).round() as u8)
}

/// The contrast ratio that WCAG 2 defines.
fn contrast(first: Color, second: Color) -> f64 {
    let luminance = |color: Color| {
        let [red, green, blue] = color.map(|channel| match f64::from(channel) / 255.0 {
            value if value <= 0.04045 => value / 12.92,
            value => ((value + 0.055) / 1.055).powf(2.4),
        });
        0.2126 * red + 0.7152 * green + 0.0722 * blue + 0.05
    };
    let ratio = luminance(first) / luminance(second);
    ratio.max(1.0 / ratio)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_readable_on_every_background() {
        assert!((contrast(BLACK, WHITE) - 21.0).abs() < 0.001);
        for gray in 0..=255 {
            let background = [gray; 3];
            for color in [background, BLACK, WHITE, [255, 200, 0]] {
                let chosen = readable(color, background, CONTRAST);
                assert!(contrast(chosen, background) >= 4.5, "{color:?} on {background:?}");
            }
        }
    }

    #[test]
    fn a_readable_color_is_kept_and_an_invalid_one_is_not_copied() {
        let colors = [("accentColor", "#036"), ("textColor", "red}a{b:c")];
        let rule = variables(&colors.iter().map(|(a, b)| (a.to_string(), b.to_string())).collect());
        assert!(rule.contains("--accent:#003366;") && rule.contains("--text:#1c2028;"), "{rule}");
    }
}
