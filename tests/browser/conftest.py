"""Fixtures for a browser and a private network; without either, the tests are skipped."""

import shutil

import hosts
import pytest
from mock import Mock
from net import DEADLINE, wait_until

try:
    from selenium import webdriver
    from selenium.webdriver.chrome.service import Service
    from selenium.webdriver.common.action_chains import ActionChains
    from selenium.webdriver.common.keys import Keys
except ImportError:
    webdriver = None

OPTIONS = ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
           "--disable-background-networking", "--disable-component-update", "--no-first-run"]
SIZE = (1280, 860)
ALL = "const all = selector => [...document.querySelectorAll(selector)];"
# A later test may get the same port, and would inherit the unreachable peers that the page saves.
FORGET = "if (location.protocol === 'http:') Storage.prototype.setItem = Storage.prototype.clear"


def what_is_missing():
    missing = [name for name in ("chromium", "chromedriver") if not shutil.which(name)]
    missing += [] if webdriver else ["selenium of Python"]
    return f"needs {', '.join(missing)}" if missing else hosts.why_not()


class Page:
    """The page in the browser. Scripts see `all(selector)`: the elements, as an array."""

    def __init__(self, driver):
        self.driver = driver

    def run(self, script, *arguments):
        return self.driver.execute_script(ALL + script, *arguments)

    def wait(self, condition, seconds=DEADLINE):
        """Waits until this JavaScript expression is true, and returns its value."""
        return wait_until(lambda: self.run(f"return {condition}"), seconds, condition)

    def open(self, url, size=SIZE, dark=False):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": size[0], "height": size[1], "deviceScaleFactor": 1, "mobile": size[0] < 500})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [
            {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}]})
        self.driver.get(url)

    def press(self, *keys):
        for key in keys:
            self.driver.switch_to.active_element.send_keys(getattr(Keys, key, key))

    def button(self, within, text):
        """Waits for the button in that element whose text contains `text`, and returns it."""
        return self.wait(f"all('{within} button').find(b => b.textContent.includes('{text}'))")

    def click(self, within, text):
        """Clicks such a button without moving the mouse."""
        self.run("arguments[0].click()", self.button(within, text))

    def rest_mouse_on(self, selector):
        element = self.run("const [e] = all(arguments[0]); e.scrollIntoView(); return e", selector)
        ActionChains(self.driver, duration=0).move_to_element(element).perform()
        self.wait(f"all('{selector}')[0].matches(':hover')")

    def tap(self, selector):
        """Clicks whatever is on top at the middle of that element."""
        self.run("const box = all(arguments[0])[0].getBoundingClientRect();"
                 "document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2)"
                 ".dispatchEvent(new MouseEvent('click', { bubbles: true }))", selector)

    def shows(self, selector, text):
        wait_until(lambda: text in self.text(selector), what=f"{text!r} in {selector}")

    def say(self, text):
        self.run("all('#text')[0].focus()")
        self.press(text, "ENTER")

    def text(self, selector):
        return self.run("return all(arguments[0]).map(e => e.textContent).join(' ')", selector)

    def positions(self):
        return self.run("return Object.fromEntries(all('.peer').map(p => "
                        "[p.dataset.address, p.getAttribute('transform')]))")

    def faults(self):
        """Returns the browser's errors since the last call."""
        return [entry["message"] for entry in self.driver.get_log("browser")]


@pytest.fixture(scope="session")
def driver():
    reason = what_is_missing()
    if reason:
        pytest.skip(reason)
    with hosts.Hosts(1):  # the tests, their daemons and the browser live on its router
        options = webdriver.ChromeOptions()
        for option in OPTIONS:
            options.add_argument(option)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        try:
            yield driver
        finally:
            driver.quit()


@pytest.fixture
def page(driver, mock, net):
    """Fails the test if the browser reports an error or a violation of the content security policy.
    The page's server is stopped after the page."""
    page = Page(driver)
    page.faults()
    yield page
    driver.execute_cdp_cmd("Input.dispatchMouseEvent", {"type": "mouseMoved", "x": 0, "y": 0})
    page.run(FORGET)
    driver.get("about:blank")
    assert page.faults() == []


@pytest.fixture
def mock(driver):
    """mock(peers): a made-up network behind the page."""
    running = []

    def start(peers, port=0):
        running.append(Mock(peers, port))
        return running[-1]
    yield start
    for one in running:
        one.close()
