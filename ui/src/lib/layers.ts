/** The positions of a directed graph's nodes and edges. */
export interface Layout {
  width: number;
  height: number;
  at: Map<string, { x: number; y: number }>;
  /** The points of each edge's line, from source to target. */
  lines: { x: number; y: number }[][];
  /** True if the lines are straight instead of curved. */
  straight?: boolean;
}

interface Sizes {
  width: number;
  height: number;
  /** The gap between columns. down is the gap between the nodes of a column. */
  across: number;
  down: number;
}

export interface Arc {
  from: string;
  to: string;
}

// A slot in a column: a node, or a dummy node for an edge that passes through to a later column.
interface Place {
  id: string;
  layer: number;
  before: Place[];
  after: Place[];
  node: boolean;
  y: number;
}

const sweeps = 12;

// Reports, for each arc, whether it must be reversed to make the graph acyclic.
function turned(ids: readonly string[], arcs: readonly Arc[]): boolean[] {
  const out = new Map<string, number[]>(ids.map((id) => [id, []]));
  arcs.forEach((arc, i) => out.get(arc.from)!.push(i));
  const back = arcs.map(() => false);
  const state = new Map<string, 'open' | 'done'>();
  const entered = new Set(arcs.map((arc) => arc.to));
  // Start from nodes without incoming arcs, so that most arcs keep their natural direction.
  for (const start of [...ids.filter((id) => !entered.has(id)), ...ids]) {
    if (state.has(start)) continue;
    const path: { id: string; next: number }[] = [{ id: start, next: 0 }];
    state.set(start, 'open');
    for (let top = path.at(-1); top; top = path.at(-1)) {
      const i = out.get(top.id)![top.next++];
      if (i === undefined) {
        state.set(top.id, 'done');
        path.pop();
        continue;
      }
      const { to } = arcs[i]!;
      if (state.get(to) === 'open') back[i] = true;
      else if (!state.has(to)) {
        state.set(to, 'open');
        path.push({ id: to, next: 0 });
      }
    }
  }
  return back;
}

// Assigns each node to the column after its rightmost predecessor.
function layered(ids: readonly string[], arcs: readonly Arc[]): Map<string, number> {
  const layer = new Map<string, number>(ids.map((id) => [id, 0]));
  const waits = new Map<string, number>(ids.map((id) => [id, 0]));
  const out = new Map<string, string[]>(ids.map((id) => [id, []]));
  for (const { from, to } of arcs) {
    out.get(from)!.push(to);
    waits.set(to, waits.get(to)! + 1);
  }
  const ready = ids.filter((id) => !waits.get(id));
  for (let id = ready.shift(); id !== undefined; id = ready.shift()) {
    for (const to of out.get(id)!) {
      layer.set(to, Math.max(layer.get(to)!, layer.get(id)! + 1));
      waits.set(to, waits.get(to)! - 1);
      if (!waits.get(to)) ready.push(to);
    }
  }
  // Move each source node to the column just before its nearest successor.
  for (const id of ids) {
    const on = out.get(id)!;
    if (on.length && !layer.get(id)) layer.set(id, Math.min(...on.map((to) => layer.get(to)!)) - 1);
  }
  return layer;
}

const mean = (places: readonly Place[], of: (place: Place) => number) => places.reduce((sum, place) => sum + of(place), 0) / places.length;

// Reduces crossings by sorting each column by the positions of its neighbors, in alternating sweeps.
function ordered(columns: Place[][]): void {
  for (let sweep = 0; sweep < sweeps; sweep++) {
    const forth = sweep % 2 === 0;
    for (const column of forth ? columns : [...columns].reverse()) {
      const rank = new Map<Place, number>();
      column.forEach((place, i) => {
        const near = forth ? place.before : place.after;
        rank.set(place, near.length ? mean(near, (one) => one.y) : i);
      });
      column.sort((a, b) => rank.get(a)! - rank.get(b)!);
      column.forEach((place, i) => {
        place.y = i;
      });
    }
  }
}

// Moves the slots of a column toward their desired positions, preserving their order and spacing.
function settle(column: Place[], wish: (place: Place) => number, step: (above: Place, below: Place) => number): void {
  const wanted = column.map(wish);
  const down = [...wanted];
  for (let i = 1; i < column.length; i++) down[i] = Math.max(down[i]!, down[i - 1]! + step(column[i - 1]!, column[i]!));
  const up = [...wanted];
  for (let i = column.length - 2; i >= 0; i--) up[i] = Math.min(up[i]!, up[i + 1]! - step(column[i]!, column[i + 1]!));
  column.forEach((place, i) => {
    place.y = (down[i]! + up[i]!) / 2;
  }); // both passes preserve the spacing, so their average does too
}

/** Lays out a graph in columns. Every arc must connect two different nodes from ids. */
export function layOut(ids: readonly string[], arcs: readonly Arc[], size: Sizes): Layout {
  const back = turned(ids, arcs);
  const forward = arcs.map(({ from, to }, i) => (back[i] ? { from: to, to: from } : { from, to }));
  const layer = layered(ids, forward);
  const columns: Place[][] = Array.from({ length: Math.max(0, ...layer.values()) + 1 }, () => []);
  const put = (id: string, at: number, node: boolean) => {
    const place: Place = { id, layer: at, before: [], after: [], node, y: columns[at]!.length };
    columns[at]!.push(place);
    return place;
  };
  const places = new Map(ids.map((id) => [id, put(id, layer.get(id)!, true)]));
  const chains = forward.map(({ from, to }) => {
    const chain = [places.get(from)!];
    for (let at = layer.get(from)! + 1; at < layer.get(to)!; at++) chain.push(put('', at, false));
    chain.push(places.get(to)!);
    for (let i = 1; i < chain.length; i++) {
      chain[i - 1]!.after.push(chain[i]!);
      chain[i]!.before.push(chain[i - 1]!);
    }
    return chain;
  });
  ordered(columns);
  const step = (above: Place, below: Place) =>
    above.node && below.node ? size.height + size.down : above.node || below.node ? size.height / 2 + size.down : size.down;
  for (const column of columns)
    column.forEach((place, i) => {
      place.y = i ? column[i - 1]!.y + step(column[i - 1]!, place) : 0;
    });
  const tallest = Math.max(...columns.map((column) => column.at(-1)?.y ?? 0));
  for (const column of columns) {
    const shift = (tallest - (column.at(-1)?.y ?? 0)) / 2;
    for (const place of column) place.y += shift;
  }
  for (let sweep = 0; sweep < sweeps; sweep++) {
    for (const column of sweep % 2 ? [...columns].reverse() : columns) {
      settle(
        column,
        (place) => {
          const near = [...place.before, ...place.after];
          return near.length ? mean(near, (one) => one.y) : place.y;
        },
        step,
      );
    }
  }
  const all = columns.flat();
  const top = Math.min(0, ...all.map((place) => place.y));
  const highest = all.length ? Math.min(...all.map((place) => place.y)) : 0;
  const offset = highest > 0 ? -highest : -top;
  const x = (place: Place) => place.layer * (size.width + size.across);
  const lines = chains.map((chain, i) => {
    const points = chain.flatMap((place, n) => {
      const y = place.y + offset + size.height / 2;
      if (!place.node)
        return [
          { x: x(place), y },
          { x: x(place) + size.width, y },
        ];
      return [{ x: n ? x(place) : x(place) + size.width, y }];
    });
    return back[i] ? points.reverse() : points;
  });
  return {
    width: columns.length * (size.width + size.across) - size.across,
    height: all.length ? Math.max(...all.map((place) => place.y)) + offset + size.height : 0,
    at: new Map([...places].map(([id, place]) => [id, { x: x(place), y: place.y + offset }])),
    lines,
  };
}

/** Lays out a graph around an ellipse, with the edges inside. It suits dense graphs, which would need a column for each node. */
export function ring(ids: readonly string[], arcs: readonly Arc[], size: Sizes, width: number): Layout {
  const rows = Math.ceil(ids.length / 2);
  const height = rows * (size.height + size.down) - size.down;
  const at: Layout['at'] = new Map();
  ids.forEach((id, i) => {
    const row = i % rows;
    const reach = (width / 2 - size.width) * Math.sqrt(1 - ((2 * row + 1) / rows - 1) ** 2);
    at.set(id, { x: width / 2 + (i < rows ? -reach - size.width : reach), y: row * (size.height + size.down) });
  });
  // Edges are spread along the inner side of a node. shift separates the two directions between a pair.
  const port = (id: string, other: string, shift: number) => {
    const { x, y } = at.get(id)!;
    return { x: x < width / 2 ? x + size.width : x, y: y + (size.height / 2) * (1 + (0.8 * (at.get(other)!.y - y)) / height) + shift };
  };
  const lines = arcs.map(({ from, to }) => {
    const shift = from < to ? 2 : -2;
    return [port(from, to, shift), port(to, from, shift)];
  });
  return { width, height, at, lines, straight: true };
}

/** Places isolated nodes in rows below the graph. The rows are as wide as the graph, or at least `columns` nodes wide. */
export function below(layout: Layout, ids: readonly string[], size: Sizes, columns: number): Layout {
  if (!ids.length) return layout;
  const wide = Math.max(columns, Math.floor((layout.width + size.across) / (size.width + size.down)), 1);
  const top = layout.height ? layout.height + 3 * size.down : 0;
  const at = new Map(layout.at);
  ids.forEach((id, i) => at.set(id, { x: (i % wide) * (size.width + size.down), y: top + Math.floor(i / wide) * (size.height + size.down) }));
  const rows = Math.ceil(ids.length / wide);
  return {
    ...layout,
    at,
    width: Math.max(layout.width, Math.min(wide, ids.length) * (size.width + size.down) - size.down),
    height: top + rows * (size.height + size.down) - size.down,
  };
}

/** Returns the SVG path of a smooth curve through the points. */
export function curve(points: readonly { x: number; y: number }[]): string {
  return points
    .map(({ x, y }, i) => {
      const last = points[i - 1];
      if (!last) return `M${x} ${y}`;
      if (last.y === y) return `L${x} ${y}`;
      const middle = (last.x + x) / 2;
      return `C${middle} ${last.y} ${middle} ${y} ${x} ${y}`;
    })
    .join(' ');
}
