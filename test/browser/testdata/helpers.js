// The functions that the tests run in the page. The file is one expression.
{
  /** @param {string} selector @returns {HTMLElement[]} */
  visible(selector) {
    return [...document.querySelectorAll(selector)].filter((e) => e.checkVisibility());
  },

  /** @param {string} selector @returns {string[]} */
  texts(selector) {
    return this.visible(selector).map((e) => e.innerText.trim());
  },

  /** @param {string} selector @param {string} text @returns {boolean} */
  shows(selector, text) {
    return this.texts(selector).some((t) => t.toLowerCase().includes(text.toLowerCase()));
  },

  /** @param {string} selector @param {string} text @returns {boolean} */
  holds(selector, text) {
    return this.visible(selector).some((e) => e.value.includes(text));
  },

  /** @param {string} within @param {string} label @returns {HTMLElement | undefined} */
  control(within, label) {
    const controls = ":is(a, button, summary, input[type=checkbox], #find input)";
    return this.visible(`:is(${within}) ${controls}, :is(${within})${controls}`).find((e) =>
      [e.innerText.trim(), e.ariaLabel ?? ""].some((name) => name.startsWith(label)),
    );
  },

  /**
   * Scrolls to a control, and returns its position if nothing covers it.
   * A live update can move the control before the click arrives. Such a click is canceled, and `missed` reports it.
   * @param {string} within @param {string} label @returns {Promise<number[]>}
   */
  async aim(within, label) {
    if (document.readyState !== "complete") return [];
    this.control(within, label)?.scrollIntoView({ block: "center", inline: "center", behavior: "instant" });
    await this.painted();
    const control = this.control(within, label);
    if (!control || control.disabled) return [];
    const box = control.getClientRects()[0];
    const at = [box.x + box.width / 2, box.y + box.height / 2];
    if (!control.contains(document.elementFromPoint(...at))) return [];
    window.pendingClick = new AbortController();
    /** @param {MouseEvent} e */
    const guard = (e) => {
      if (this.control(within, label)?.contains(e.target)) return window.pendingClick.abort();
      e.preventDefault();
      e.stopImmediatePropagation();
    };
    window.addEventListener("click", guard, { capture: true, signal: window.pendingClick.signal });
    return at;
  },

  /** Reports whether the click after `aim` did not reach its control. @returns {boolean} */
  missed() {
    const missed = window.pendingClick?.signal.aborted === false;
    window.pendingClick?.abort();
    return missed;
  },

  /** @param {string} selector @returns {boolean} */
  select(selector) {
    const [field] = this.visible(selector);
    field?.focus();
    field?.select();
    return field === document.activeElement;
  },

  /** @param {string} selector @param {string} value @returns {boolean} */
  choose(selector, value) {
    const [field] = this.visible(selector);
    if (!field || ![...field.options].some((o) => o.value === value)) return false;
    field.value = value;
    for (const type of ["input", "change"]) field.dispatchEvent(new Event(type, { bubbles: true }));
    return true;
  },

  /** Waits until the page has reacted to a new size or color scheme. @returns {Promise<boolean>} */
  async painted() {
    for (let i = 0; i < 2; i++) await new Promise(requestAnimationFrame);
    return true;
  },

  /**
   * Waits until the page has its data, and returns how long that took. A placeholder does not count as usable.
   * @returns {Promise<{firstByte: number, usable: number, deferred: boolean}>}
   */
  async timing() {
    const entry = () => performance.getEntriesByType("navigation")[0];
    while (!entry().loadEventEnd || document.querySelector("#loading")) await new Promise((done) => setTimeout(done, 10));
    const deferred = window.openedAsPlaceholder === true;
    const { requestStart, responseStart, loadEventEnd } = entry();
    return { firstByte: responseStart - requestStart, usable: deferred ? performance.now() : loadEventEnd, deferred };
  },

  /**
   * Finds the visible numbers that count something, each with the link that a click on it follows.
   * Durations, dates, percentages, repetitions ("3 times"), and the digits in versions, identifiers and code do not count.
   * @param {string} [control] markup to add to the page first
   * @returns {{number: number, text: string, link: string}[]}
   */
  counts(control) {
    const main = document.querySelector("main");
    if (control) main.insertAdjacentHTML("afterbegin", `<div id="control">${control}</div>`);
    const count = /(?<![\w.:/=+,-])\d+(?:,\d{3})*(?![\w%]|[.:/,-]\w| (?:h|d|min|hours?|days?|times)\b)/g;
    const found = [];
    const texts = document.createTreeWalker(main, NodeFilter.SHOW_TEXT);
    const range = document.createRange();
    while (texts.nextNode()) {
      const text = texts.currentNode;
      if (!text.parentElement.checkVisibility() || text.parentElement.closest("code")) continue;
      for (const match of text.data.matchAll(count)) {
        range.setStart(text, match.index);
        range.setEnd(text, match.index + match[0].length);
        text.parentElement.scrollIntoView({ block: "center", behavior: "instant" });
        const box = range.getBoundingClientRect();
        const link = document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2)?.closest("a");
        found.push({
          number: Number(match[0].replaceAll(",", "")),
          text: (text.parentElement.closest("#control") ? "control: " : "") + text.data.trim(),
          link: link ? link.pathname + link.search + link.hash : "",
        });
      }
    }
    return found;
  },

  /** Names the rows of a list, and returns the address of its next page. @param {string} within @returns {{rows: string[], next: string}} */
  listPage(within) {
    const rows = this.visible(`${within} tbody > tr, ${within}.items > li, ${within} .items > li`);
    const next = document.querySelector(`${within} a[rel=next]`);
    return { rows: rows.map((row) => (row.querySelector("a.name") ?? row).innerText), next: next ? next.pathname + next.search : "" };
  },

  /** Lists sideways scrolling, words that break for lack of room, template accidents, and commands that have a button. @returns {string[]} */
  layoutProblems() {
    const found = [];
    const page = document.documentElement;
    if (page.scrollWidth > page.clientWidth) found.push(`the page scrolls sideways by ${page.scrollWidth - page.clientWidth} pixels`);
    const accident = document.body.innerText.match(/<no value>|<nil>|%!|\bNaN\b|\bundefined\b|ZgotmplZ|0001-01-01/);
    if (accident) found.push(`the page shows "${accident[0]}"`);
    const command = document.body.innerText.match(/\bafloat (fix|undo|unblock|status|resume|need|rollout|policy|bundle allow|host (explain|release|refresh))\b.*/);
    if (command) found.push(`the page shows the command "${command[0]}" in place of a button`);
    const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
    const range = document.createRange();
    while (texts.nextNode()) {
      const text = texts.currentNode;
      if (!text.parentElement.checkVisibility() || text.parentElement.closest(".visually-hidden, pre, code")) continue;
      for (const word of text.data.matchAll(/\b[\w.]{1,24}\b/g)) {
        range.setStart(text, word.index);
        range.setEnd(text, word.index + word[0].length);
        if (new Set([...range.getClientRects()].map((r) => r.top)).size > 1) found.push(`the word "${word[0]}" breaks`);
      }
    }
    return [...new Set(found)].slice(0, 8);
  },

  /**
   * Lists the serious and critical findings of axe-core, which must be loaded.
   * @param {"all" | "colors" | "structure"} rules @returns {Promise<string[]>}
   */
  async accessibilityProblems(rules) {
    // A rule's impact is fixed, so these could only find what is dropped below.
    const mild = axe._audit.rules.filter((r) => r.impact === "minor" || r.impact === "moderate");
    const skipped = Object.fromEntries(mild.map((r) => [r.id, { enabled: false }]));
    const options = {
      all: { rules: skipped },
      colors: { runOnly: ["color-contrast", "link-in-text-block"] },
      structure: { rules: { ...skipped, "color-contrast": { enabled: false } } },
    }[rules];
    const { violations } = await axe.run({ ...options, preload: false, selectors: false, resultTypes: ["violations"] });
    return violations
      .filter((v) => v.impact === "serious" || v.impact === "critical")
      .map((v) => `${v.id} (${v.nodes.length} elements): ${v.nodes[0].html.slice(0, 200)}: ${v.nodes[0].failureSummary}`);
  },
}
