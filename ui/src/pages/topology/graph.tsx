import { Maximize, Minus, Plus } from 'lucide-react';
import { useEffect, useMemo, useRef, useState, type PointerEvent } from 'react';
import type { GovernanceTopologyEdge, GovernanceTopologyNode, GovernanceTopologyView } from '../../api/generated';
import { useT } from '../../i18n';
import { below, curve, layOut, ring, type Layout } from '../../lib/layers';
import { shortenNames } from '../../lib/shorten';
import { relative } from '../../lib/time';
import { IconButton } from '../../ui/button';
import { cx } from '../../ui/cx';
import { isEnding } from '../services/catalogparts';
import { busiest, crowded } from './shortcuts';
import { facts, levelOf, nameOf } from './words';

const size = { width: 184, height: 44, across: 72, down: 14 };
const margin = 24;
const legible = 0.8; // the minimum scale at which labels are readable
const openingScale = 0.9; // for a graph that does not fit at a legible scale
const screenColumns = 5; // the number of nodes that fit side by side on a laptop
const maxRing = 24; // nodes
const textWidth = size.width - 42; // a node's width without its status shape and padding

const tints = { ok: 'fill-ok', warn: 'fill-warn', bad: 'fill-bad', unknown: 'fill-fg-3', info: 'fill-info', gray: 'fill-canary' };

const ends = { plain: 'fill-line-strong', on: 'fill-accent', down: 'fill-bad' };

// Draws the console's standard status shape. The shape conveys the state, and color only reinforces it.
function Shape({ node }: { node: GovernanceTopologyNode }) {
  const level = levelOf(node);
  const tint = tints[level];
  if (level === 'warn') return <path d="M17 16 l6 11 h-12 z" className={tint} />;
  if (level === 'bad') return <rect x={11} y={17} width={11} height={11} className={tint} />;
  if (level === 'unknown') return <circle cx={17} cy={22} r={5} className="fill-none stroke-fg-3" strokeDasharray="3 2" />;
  return <circle cx={17} cy={22} r={5.5} className={tint} />;
}

let ruler: CanvasRenderingContext2D | undefined;

interface Label {
  children: string;
  textLength: number | undefined;
}

// SVG text neither wraps nor truncates. This shortens the texts, and condenses a label that is still too wide.
function fitTexts(texts: string[], font: string): Label[] {
  ruler ??= document.createElement('canvas').getContext('2d')!;
  ruler.font = `${font} ${getComputedStyle(document.body).fontFamily}`;
  const fits = (text: string) => ruler!.measureText(text).width <= textWidth;
  const labels = shortenNames(texts, fits);
  return texts.map((text) => labels.get(text)!).map((label) => ({ children: label, textLength: fits(label) ? undefined : textWidth }));
}

function Box({
  node,
  lines,
  x,
  y,
  on,
  faint,
  onClick,
  onHover,
}: {
  node: GovernanceTopologyNode;
  lines: [Label, Label];
  x: number;
  y: number;
  on: boolean;
  faint: boolean;
  onClick?: (() => void) | undefined;
  onHover: (id?: string) => void;
}) {
  const t = useT();
  const service = node.kind === 'service' || node.kind === 'group';
  const [name, details] = [nameOf(t, node), facts(t, node)];
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: assistive technology sees the graph as one image, and a click is only a shortcut.
    <g
      data-node={node.id}
      transform={`translate(${x} ${y})`}
      onClick={onClick}
      onPointerEnter={() => onHover(node.id)}
      onPointerLeave={() => onHover(undefined)}
      className={cx('transition-opacity', onClick && 'cursor-pointer', faint && 'opacity-25')}
    >
      <title>{[name, node.kind === 'service' && node.groupName, details].filter(Boolean).join('\n')}</title>
      {node.members > 1 && <rect x={4} y={4} width={size.width} height={size.height} rx={service ? 8 : 22} className="fill-surface stroke-line" />}
      <rect
        width={size.width}
        height={size.height}
        rx={service ? 8 : 22}
        strokeWidth={on ? 2 : 1}
        className={cx(service ? 'fill-surface' : 'fill-sunken', on ? 'stroke-accent' : isEnding(node.lifecycle) ? 'stroke-warn' : 'stroke-line-strong')}
      />
      <Shape node={node} />
      <text x={32} y={19} className="fill-fg text-[12px] font-medium" lengthAdjust="spacingAndGlyphs" {...lines[0]} />
      <text x={32} y={34} className="fill-fg-3 text-[10.5px]" lengthAdjust="spacingAndGlyphs" {...lines[1]} />
    </g>
  );
}

// A no-entry sign halfway along an edge, hollow while the intentions only observe.
function Barrier({ edge, line }: { edge: GovernanceTopologyEdge; line: Layout['lines'][number] }) {
  const t = useT();
  const [a, b] = [line[Math.floor((line.length - 1) / 2)], line[Math.ceil((line.length - 1) / 2)]];
  if (!a || !b || !edge.denied) return null;
  const enforced = edge.denied === 'enforce';
  return (
    <g data-denied={`${edge.from} ${edge.to}`} transform={`translate(${(a.x + b.x) / 2} ${(a.y + b.y) / 2})`}>
      <title>{t.intentions.denied[edge.denied]}</title>
      <circle r={8} strokeWidth={1.5} className={enforced ? 'fill-bad stroke-bad' : 'fill-surface stroke-warn'} />
      <path d="M-4.5 0 h9" strokeWidth={2.5} className={enforced ? 'stroke-surface' : 'stroke-warn'} />
    </g>
  );
}

function layOutLinked(ids: string[], edges: GovernanceTopologyEdge[]): Layout {
  const layout = layOut(ids, edges, size);
  const dense = edges.length >= 2 * ids.length && layout.width > screenColumns * (size.width + size.across);
  return dense && ids.length <= maxRing ? ring(ids, edges, size, screenColumns * (size.width + size.down) - size.down) : layout;
}

function pathOf({ lines, straight }: Layout, edge: number): string {
  const points = lines[edge] ?? [];
  return straight ? `M${points.map(({ x, y }) => `${x} ${y}`).join(' L')}` : curve(points);
}

// Returns the offset along one axis that centers a point, without moving past either end of the graph.
function centerOn(point: number, extent: number, room: number): number {
  const spare = room - extent * openingScale;
  return spare >= 0 ? spare / 2 : Math.max(spare - margin, Math.min(margin, room / 2 - point * openingScale));
}

function layoutOf(data: GovernanceTopologyView): Layout {
  const linked = new Set(data.edges.flatMap((edge) => [edge.from, edge.to]));
  const ids = data.nodes.map((node) => node.id);
  const layout = linked.size
    ? layOutLinked(
        ids.filter((id) => linked.has(id)),
        data.edges,
      )
    : { width: 0, height: 0, at: new Map(), lines: [] };
  return below(
    layout,
    ids.filter((id) => !linked.has(id)),
    size,
    screenColumns,
  );
}

interface View {
  x: number;
  y: number;
  k: number;
}

// Pans and zooms by updating one element directly, bypassing React, so that large graphs stay responsive.
function useView(layout: Layout, focus: string | undefined, fallback: string | undefined) {
  const svg = useRef<SVGSVGElement>(null);
  const group = useRef<SVGGElement>(null);
  const view = useRef<View>({ x: 0, y: 0, k: 1 });
  const drag = useRef<{ x: number; y: number; moved: boolean }>(undefined);
  const show = (next: View) => {
    view.current = next;
    group.current?.setAttribute('transform', `translate(${next.x} ${next.y}) scale(${next.k})`);
  };
  const fit = () => {
    const { clientWidth: width, clientHeight: height } = svg.current!;
    const k = Math.max(0.15, Math.min(1, (width - 2 * margin) / Math.max(layout.width, 1), (height - 2 * margin) / Math.max(layout.height, 1)));
    show({ k, x: (width - layout.width * k) / 2, y: (height - layout.height * k) / 2 });
  };
  const zoom = (factor: number, x = svg.current!.clientWidth / 2, y = svg.current!.clientHeight / 2) => {
    const { x: left, y: top, k } = view.current;
    const next = Math.max(0.1, Math.min(3, k * factor));
    show({ k: next, x: x - ((x - left) * next) / k, y: y - ((y - top) * next) / k });
  };
  const wheel = useRef(zoom);
  wheel.current = zoom;
  useEffect(() => {
    const element = svg.current!;
    const turn = (event: WheelEvent) => {
      event.preventDefault(); // do not scroll the page
      const box = element.getBoundingClientRect();
      wheel.current(Math.exp(-event.deltaY * 0.0015), event.clientX - box.left, event.clientY - box.top);
    };
    element.addEventListener('wheel', turn, { passive: false });
    return () => element.removeEventListener('wheel', turn);
  }, []);
  // If the whole graph would be too small to read, start with the part around the focus, or else around fallback.
  const begin = () => {
    fit();
    if (view.current.k >= legible) return;
    const { clientWidth, clientHeight } = svg.current!;
    const { x, y } = layout.at.get(focus ?? fallback ?? '') ?? { x: 0, y: 0 };
    const nearTop = (y + size.height) * openingScale + 2 * margin <= clientHeight;
    show({
      k: openingScale,
      x: centerOn(x + size.width / 2, layout.width, clientWidth),
      y: centerOn(nearTop ? 0 : y + size.height / 2, layout.height, clientHeight),
    });
  };
  const { width, height } = layout;
  // biome-ignore lint/correctness/useExhaustiveDependencies: a data refresh must not reset the user's zoom.
  useEffect(begin, [width, height, focus]);
  return {
    svg,
    group,
    fit,
    zoom,
    dragged: () => Boolean(drag.current?.moved),
    down: (event: PointerEvent) => {
      drag.current = { x: event.clientX, y: event.clientY, moved: false };
    },
    move: (event: PointerEvent) => {
      const from = drag.current;
      if (!from || !event.buttons) return;
      const [dx, dy] = [event.clientX - from.x, event.clientY - from.y];
      if (!from.moved && Math.hypot(dx, dy) < 4) return;
      drag.current = { x: event.clientX, y: event.clientY, moved: true };
      svg.current!.setPointerCapture(event.pointerId);
      show({ ...view.current, x: view.current.x + dx, y: view.current.y + dy });
    },
  };
}

/** Draws the dependency graph. NodeList presents the same information as a list. */
export function Graph({
  data,
  focus,
  fits,
  onFocus,
}: {
  data: GovernanceTopologyView;
  focus: string | undefined;
  fits: (node: GovernanceTopologyNode) => boolean;
  onFocus: (id: string) => void;
}) {
  const t = useT();
  const shape = JSON.stringify([data.nodes.map((node) => node.id), data.edges.map((edge) => [edge.from, edge.to])]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: the layout depends only on the nodes and edges, which shape identifies.
  const layout = useMemo(() => layoutOf(data), [shape]);
  const names = useMemo(
    () =>
      fitTexts(
        data.nodes.map((node) => nameOf(t, node, data.nodes)),
        '500 12px',
      ),
    [data.nodes, t],
  );
  const details = useMemo(
    () =>
      fitTexts(
        data.nodes.map((node) => facts(t, node)),
        '10.5px',
      ),
    [data.nodes, t],
  );
  const match = data.nodes.every(fits) ? undefined : data.nodes.find(fits);
  const view = useView(layout, match?.id ?? focus, busiest(data)[0]?.id ?? data.edges[0]?.to);
  const [hover, setHover] = useState<string>();
  const near = new Set(hover ? [hover, ...data.edges.filter((edge) => edge.from === hover || edge.to === hover).flatMap((edge) => [edge.from, edge.to])] : []);
  // The edges of a ring cross, so they are thin, and the focused node's edges stand out.
  const traced = hover ?? (layout.straight ? focus : undefined);
  const maxStroke = layout.straight ? 1.25 : 6;
  const state = new Map(data.nodes.map((node) => [node.id, node.health]));
  const label = t.topology.drawing(data.nodes.length, data.edges.length);
  return (
    <div className="relative">
      <svg
        ref={view.svg}
        role="img"
        aria-label={label}
        data-testid="topology"
        onPointerDown={view.down}
        onPointerMove={view.move}
        className={cx(
          'block min-h-96 w-full cursor-grab touch-none select-none active:cursor-grabbing',
          focus || data.nodes.length > crowded ? 'h-[calc(100dvh-22rem)]' : 'h-[calc(100dvh-19rem)]',
        )}
      >
        <defs>
          {Object.entries(ends).map(([name, tint]) => (
            <marker
              key={name}
              id={`end-${name}`}
              viewBox="0 0 8 8"
              refX={7}
              refY={4}
              markerWidth={7}
              markerHeight={7}
              markerUnits="userSpaceOnUse"
              orient="auto"
            >
              <path d="M0 0 L8 4 L0 8 z" className={tint} />
            </marker>
          ))}
        </defs>
        <g ref={view.group}>
          {data.edges.map((edge, i) => {
            const on = traced === edge.from || traced === edge.to;
            const down = edge.denied === 'enforce' || state.get(edge.to) === 'bad' || state.get(edge.to) === 'empty';
            return (
              <path
                key={`${edge.from} ${edge.to}`}
                data-edge={`${edge.from} ${edge.to}`}
                d={pathOf(layout, i)}
                strokeWidth={Math.min(1.25 + Math.log2(edge.subscribers || 1), maxStroke)}
                strokeDasharray={down ? '7 4' : edge.inferred ? '2 4' : undefined}
                markerEnd={`url(#end-${on ? 'on' : down ? 'down' : 'plain'})`}
                className={cx('fill-none transition-opacity', on ? 'stroke-accent' : down ? 'stroke-bad' : 'stroke-line-strong', traced && !on && 'opacity-20')}
              >
                <title>
                  {[
                    edge.denied && t.intentions.denied[edge.denied],
                    t.topology.edge(edge.subscribers),
                    edge.inferred && t.topology.inferredCaller,
                    edge.lastSeen && t.usage.seen(edge.queries ?? 0, relative(edge.lastSeen)),
                  ]
                    .filter(Boolean)
                    .join('\n')}
                </title>
              </path>
            );
          })}
          {data.edges.map((edge, i) => edge.denied && <Barrier key={`${edge.from} ${edge.to}`} edge={edge} line={layout.lines[i] ?? []} />)}
          {data.nodes.map((node, i) => {
            const { x, y } = layout.at.get(node.id) ?? { x: 0, y: 0 };
            return (
              <Box
                key={node.id}
                node={node}
                lines={[names[i]!, details[i]!]}
                x={x}
                y={y}
                on={node.id === focus}
                faint={!fits(node) || (hover !== undefined && !near.has(node.id))}
                onHover={setHover}
                onClick={node.kind === 'rest' ? undefined : () => view.dragged() || onFocus(node.id)}
              />
            );
          })}
        </g>
      </svg>
      <p className="border-t border-line px-3 py-1 text-xs text-fg-2">{t.topology.hint}</p>
      <div className="absolute top-3 right-3 flex flex-col rounded-lg border border-line bg-surface">
        <IconButton label={t.topology.closer} icon={Plus} onClick={() => view.zoom(1.3)} />
        <IconButton label={t.topology.further} icon={Minus} onClick={() => view.zoom(1 / 1.3)} />
        <IconButton label={t.topology.fit} icon={Maximize} onClick={view.fit} />
      </div>
    </div>
  );
}
