#!/bin/bash
# Chromium without the work that no test sees: an emulated GPU, its own toolbar's pages, and renderers that it prepares
# for later navigations. Only the last `--disable-features` counts, so this extends Playwright's.
toolbar=WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup,PreloadTopChromeWebUI,InitialWebUI,WebUIReloadButton
renderers=SpareRendererForSitePerProcess,RenderDocument
exec /usr/bin/chromium --disable-gpu --disable-software-rasterizer \
  "${@/#--disable-features=/--disable-features=$toolbar,$renderers,}"
