#!/usr/bin/env bash
# Starts chromium without its address bar's popups, which it renders even when headless.
# Only the last list of disabled features counts, so this extends Playwright's.
popups=WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup
exec /usr/bin/chromium "${@/#--disable-features=/--disable-features=$popups,}"
