/* The browser features that Node.js lacks, as far as the examples in docs/ need them. */
class EventSource {
    static CLOSED = 2;
    constructor(url) {
        this.tell = {};
        this.readyState = 0;
        this.read(url);
    }
    addEventListener(type, tell) { this.tell[type] = tell; }
    close() { this.readyState = EventSource.CLOSED; }
    /*
     * Reads the stream. Like a browser, it reconnects after a lost connection, but not after a
     * refusal.
     */
    async read(url) {
        while (this.readyState !== EventSource.CLOSED) {
            const answer = await fetch(url).catch(() => null);
            const refused = answer && answer.status !== 200;
            if (answer && !refused) await this.dispatchEvents(answer.body).catch(() => null);
            if (this.readyState === EventSource.CLOSED) return;
            if (refused) this.close();
            this.onerror?.();
            await new Promise(done => setTimeout(done, 100));
        }
    }
    async dispatchEvents(body) {
        let rest = "";
        for await (const part of body) {
            const events = (rest + Buffer.from(part)).split("\n\n");
            rest = events.pop();
            for (const event of events) {
                const field = name => event.match(new RegExp(`^${name}: (.*)`, "m"))?.[1];
                const type = field("event") ?? "message", data = field("data");
                if (data) (this.tell[type] ?? this[`on${type}`])?.({data});
            }
        }
    }
}

/* Runs the script of the page at this address with fake elements, and returns them by selector. */
async function open(address, hash) {
    const elements = {}, load = fetch;
    const place = {
        get hash() { return hash; },
        set hash(text) { hash = `#${text}`; this.changed(); },
    };
    globalThis.fetch = (path, options) => load(new URL(path, address), options);
    const page = await (await fetch("/")).text();
    new Function("document", "location", "addEventListener", "EventSource",
                 page.match(/<script>(.*)<\/script>/s)[1])(
        {querySelector: name => elements[name] ??= {}}, place,
        (type, tell) => { place.changed = tell; }, EventSource);
    return elements;
}
