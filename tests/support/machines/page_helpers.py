"""Helpers for the tests of the web page."""

from net import free_port


def with_page(net, port=None):
    """The settings of a daemon with a page, and the page's address."""
    at = f"127.0.0.1:{port or free_port('127.0.0.1')}"
    return {"http.listen": at, "http.page": "talk"}, f"http://{at}/"


def count(selector, n):
    return f"all('{selector}').length === {n}"


# After CATCH_TIMEOUTS, the page's requests time out only when EXPIRE is run.
CATCH_TIMEOUTS = """
const later = setTimeout;
window.bells = [];
window.setTimeout = (bell, ms) => ms < 10000 ? later(bell, ms) : void bells.push(bell);
"""
EXPIRE = "bells.splice(0).forEach(bell => bell())"

# The least contrast between any visible text and what is behind it.
CONTRAST = """
const light = color => {
    const [r, g, b] = color.match(/[0-9.]+/g).slice(0, 3).map(c => c / 255)
        .map(c => c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4);
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
};
const behind = element => {
    const color = getComputedStyle(element).backgroundColor;
    return color !== "rgba(0, 0, 0, 0)" ? color : behind(element.parentElement);
};
const texts = all("h1, h2, p, li, button, td, th, small, time, .name")
    .filter(e => e.textContent.trim() && e.getClientRects().length);
return Math.min(...texts.map(e => {
    const style = getComputedStyle(e);
    const pair = [light(e.matches(".name") ? style.fill : style.color), light(behind(e))];
    return (Math.max(...pair) + 0.05) / (Math.min(...pair) + 0.05);
}));
"""

# The visible labels of the picture that cover another label, or a dot that is not minor.
OVERLAPS = """
const boxes = all(".peer:not(.minor) :is(.dot, .name)").filter(e => e.getClientRects().length)
    .map(e => ({ e, box: e.getBoundingClientRect() }));
const meet = (a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
return boxes.filter(a => a.e.matches(".name") && boxes.some(b => a !== b && meet(a.box, b.box)))
    .map(({ e }) => e.textContent);
"""
