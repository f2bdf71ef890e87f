(() => {
  const root = document.documentElement, get = id => document.getElementById(id);
  const all = (query, within = document) => [...within.querySelectorAll(query)];

  // All clips show the frame that one number names.
  const players = all(".player"), controls = get("controls");
  if (players.length && controls) {
    const frame = get("frame"), where = get("where"), play = get("play"), view = get("view"), wipe = get("wipe");
    const last = Math.max(...players.map(player => player.dataset.frames)) - 1;
    const seen = new Set(players.map(player => player.dataset.observed).filter(Boolean));
    const observed = seen.size === 1 ? Number([...seen][0]) : Infinity;
    let playing = !matchMedia("(prefers-reduced-motion: reduce)").matches;
    const show = index => {
      const side = index < observed ? "" : ", predicted";
      root.style.setProperty("--frame", frame.value = index);
      where.textContent = `frame ${index + 1} of ${last + 1}${side}`;
      where.className = side && "predicted";
      frame.setAttribute("aria-valuetext", where.textContent);
    };
    const go = on => { playing = on; play.textContent = on ? "Pause" : "Play"; };
    controls.hidden = false;
    frame.max = last;
    setInterval(() => playing && !document.hidden && show(Number(frame.value) < last ? Number(frame.value) + 1 : 0), 125);
    play.onclick = () => go(!playing);
    frame.oninput = () => { go(false); show(Number(frame.value)); };
    const divide = share => root.style.setProperty("--wipe", `${wipe.value = Math.round(share)}%`);
    view.onchange = () => { root.dataset.view = view.value; get("between").hidden = view.value !== "wipe"; };
    wipe.oninput = () => divide(wipe.value);
    // Real sizes are shown from the start where they fit beside what is enlarged.
    const real = get("real"), size = () => { root.dataset.real = real.checked ? "yes" : "no"; };
    const [clip] = all(".real"), large = clip?.previousSibling;
    real.parentElement.hidden = !clip;
    real.checked = !!clip?.offsetParent && clip.offsetTop < large.offsetTop + large.offsetHeight;
    real.onchange = size;
    size();
    for (const large of all(".large")) large.onpointermove = event => {
      const box = large.getBoundingClientRect();
      if (view.value === "wipe") divide(100 * Math.min(1, Math.max(0, (event.clientX - box.left) / box.width)));
    };
    // The bar goes where no clip is in view, such as beside the tables.
    const near = new Set(), watch = new IntersectionObserver(seen => {
      for (const { target, isIntersecting } of seen) near[isIntersecting ? "add" : "delete"](target);
      controls.classList.toggle("away", !near.size);
    });
    players.forEach(player => watch.observe(player));
    show(0);
    go(playing);
  }

  // Runs whose names hold none of the words are left out, in pictures and tables.
  const filter = get("filter");
  if (filter) {
    filter.parentElement.hidden = false;
    const names = all("[data-run]").filter(part => part.dataset.run);
    filter.oninput = () => {
      const words = filter.value.toLowerCase().split(/\s+/).filter(Boolean);
      const out = name => words.length > 0 && !words.some(word => name.toLowerCase().includes(word));
      for (const part of names) part.classList.toggle("filtered", out(part.dataset.run));
      for (const table of all("table")) {
        all("tbody th .name", table).forEach(name => name.closest("tr").classList.toggle("filtered", out(name.textContent)));
        all("thead tr:last-child th", table).forEach((head, column) => {
          const name = head.querySelector(".name");
          if (name) for (const row of table.rows) if (row.cells.length > column && !row.querySelector("[colspan]"))
            row.cells[column].classList.toggle("filtered", out(name.textContent));
        });
      }
    };
  }

  // A click on what a row or a column is of sorts the runs by it; those without a value come last.
  const number = cell => {
    const text = (cell?.querySelector("span") ?? cell)?.textContent ?? "";
    return parseFloat(text.replaceAll("−", "-").replace(/[,\s%]/g, ""));
  };
  const order = (items, cell, down) => [...items].sort((one, other) => {
    const [a, b] = [number(cell(one)), number(cell(other))];
    return isNaN(a) || isNaN(b) ? isNaN(a) - isNaN(b) : down ? b - a : a - b;
  });
  const sortable = (head, sort) => {
    const button = document.createElement("button");
    button.type = "button";
    button.className = "sort";
    button.append(...head.childNodes);
    head.append(button);
    button.onclick = () => {
      const down = head.getAttribute("aria-sort") !== "descending";
      all("[aria-sort]", head.closest("table")).forEach(other => other.removeAttribute("aria-sort"));
      head.setAttribute("aria-sort", down ? "descending" : "ascending");
      sort(down);
    };
  };
  for (const table of all("table.measured")) {
    const body = table.tBodies[0], heads = [...table.tHead.rows].at(-1);
    if (table.classList.contains("upright")) {
      [...heads.cells].forEach((head, column) => column && sortable(head, down => {
        const own = [...body.rows].filter(row => !row.classList.contains("reference"));
        body.prepend(...order(own, row => row.cells[column], down));
      }));
    } else if (heads.cells.length > 2) {
      for (const row of body.rows) sortable(row.cells[0], down => {
        const columns = order(Array.from(row.cells, (_, i) => i).slice(1), i => row.cells[i], down);
        for (const line of [heads, ...body.rows]) line.append(...columns.map(i => line.cells[i]));
      });
    }
  }

  // Values of a plot where one points at it, or moves along it with the arrow keys.
  const tip = document.createElement("div");
  tip.id = "tip";
  tip.setAttribute("role", "status");
  tip.hidden = true;
  document.body.append(tip);
  for (const plot of all("svg[data-values]")) {
    const { from, to, left, width, lines } = JSON.parse(plot.dataset.values);
    const xs = [...new Set(lines.flatMap(line => line.x))].sort((a, b) => a - b);
    let at = xs.length - 1;
    const show = () => {
      const x = xs[at], box = plot.getBoundingClientRect();
      const rows = lines.map(({ name, colour, x: own, y }) => {
        const near = own.reduce((best, value, i) => Math.abs(value - x) < Math.abs(own[best] - x) ? i : best, 0);
        const row = document.createElement("div"), label = document.createElement("b");
        label.className = `b${colour}`;
        label.textContent = name;
        row.append(label, ` ${y[near] ?? "–"}${own[near] === x ? "" : ` at ${own[near]}`}`);
        return row;
      });
      const head = document.createElement("div");
      head.textContent = x;
      tip.replaceChildren(head, ...rows);
      tip.hidden = false;
      const place = box.left + box.width * (left + width * (x - from) / (to - from));
      tip.style.left = `${Math.max(4, Math.min(place + 10, innerWidth - tip.offsetWidth - 4))}px`;
      tip.style.top = `${Math.max(4, box.top - tip.offsetHeight + 12)}px`;
    };
    plot.tabIndex = 0;
    plot.onpointermove = event => {
      const box = plot.getBoundingClientRect();
      const x = from + (to - from) * ((event.clientX - box.left) / box.width - left) / width;
      at = xs.reduce((best, value, i) => Math.abs(value - x) < Math.abs(xs[best] - x) ? i : best, 0);
      show();
    };
    plot.onfocus = show;
    plot.onpointerleave = plot.onblur = () => { tip.hidden = true; };
    plot.onkeydown = event => {
      const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (step) { at = Math.min(xs.length - 1, Math.max(0, at + step)); event.preventDefault(); show(); }
    };
  }
})();
