"""Headless Chromium, driven by Selenium."""

import os
import shutil

from selenium import webdriver
from selenium.webdriver.chrome.service import Service

from torc_cluster import wait_until

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--no-proxy-server",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]


class Browser(webdriver.Chrome):
    def __init__(self):
        driver = shutil.which("chromedriver")
        assert driver, "chromedriver is not installed; ./dev test --all installs it"
        options = webdriver.ChromeOptions()
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        for flag in FLAGS + (["--no-sandbox"] if os.geteuid() == 0 else []):
            options.add_argument(flag)
        super().__init__(service=Service(driver), options=options)

    def show(self, node, login=None):
        """`login` is "user:password"."""
        self.get("about:blank")
        self.get_log("browser")  # drops what an earlier page has logged
        self.resize(1280)
        self.get(f"http://{login + '@' if login else ''}127.0.0.1:{node.http_port}/")

    def resize(self, width, height=900):
        self.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                             {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})

    def prefer(self, scheme):
        self.execute_cdp_cmd("Emulation.setEmulatedMedia",
                             {"features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def one(self, selector):
        return self.find_element("css selector", selector)

    def texts(self, selector):
        """The text of each visible match. One script reads them all, so no refresh comes between."""
        return self.execute_script("return [...document.querySelectorAll(arguments[0])]"
                                   ".filter(e => e.checkVisibility()).map(e => e.textContent)", selector)

    def wait_for(self, selector, text):
        try:
            wait_until(lambda: any(text in found for found in self.texts(selector)), 20)
        except AssertionError:
            raise AssertionError(f"{selector} lacks {text!r}: {self.texts(selector)}") from None
