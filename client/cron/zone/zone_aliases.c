/* zone_aliases.c: a table of other names for time zones. Its data is public: CLDR's windowsZones
 * (Unicode, Inc.) and the names of ActiveSupport's time zones (Rails), with large cities in
 * addition. Names that tzdata itself has are not repeated. */
#include "client/cron/zone/zone_aliases.h"

#include <string.h>

struct alias {
    const char *zone, *names; /* the names are separated by "|" */
};

static const struct alias abbreviations[] = {
    {"America/New_York", "EST|EDT|ET"},
    {"America/Chicago", "CST|CDT|CT"},
    {"America/Denver", "MST|MDT|MT"},
    {"America/Los_Angeles", "PST|PDT|PT"},
    {"America/Anchorage", "AKST|AKDT"},
    {"America/Halifax", "AST|ADT"},
    {"America/St_Johns", "NST|NDT"},
    {"America/Sao_Paulo", "BRT"},
    {"America/Argentina/Buenos_Aires", "ART"},
    {"America/Santiago", "CLT|CLST"},
    {"America/Bogota", "COT"},
    {"Pacific/Honolulu", "HST"},
    {"Europe/London", "BST"},
    {"Europe/Lisbon", "WEST"},
    {"Europe/Berlin", "CEST|MEZ|MESZ"},
    {"Europe/Helsinki", "EEST"},
    {"Europe/Moscow", "MSK"},
    {"Europe/Istanbul", "TRT"},
    {"Africa/Johannesburg", "SAST"},
    {"Africa/Nairobi", "EAT"},
    {"Africa/Lagos", "WAT"},
    {"Africa/Maputo", "CAT"},
    {"Asia/Dubai", "GST"},
    {"Asia/Karachi", "PKT"},
    {"Asia/Kolkata", "IST"},
    {"Asia/Bangkok", "ICT"},
    {"Asia/Jakarta", "WIB"},
    {"Asia/Singapore", "SGT"},
    {"Asia/Manila", "PHT"},
    {"Asia/Hong_Kong", "HKT"},
    {"Asia/Seoul", "KST"},
    {"Asia/Tokyo", "JST"},
    {"Australia/Perth", "AWST"},
    {"Australia/Adelaide", "ACST|ACDT"},
    {"Australia/Sydney", "AEST|AEDT"},
    {"Pacific/Auckland", "NZST|NZDT"},
};

static const struct alias aliases[] = {
    {"UTC", "Z|Coordinated Universal Time"},
    {"Africa/Algiers", "West Central Africa"},
    {"Africa/Cairo", "Egypt Standard Time|Alexandria"},
    {"Africa/Casablanca", "Morocco Standard Time"},
    {"Africa/Johannesburg", "South Africa Standard Time|Pretoria|Cape Town|Durban"},
    {"Africa/Juba", "South Sudan Standard Time"},
    {"Africa/Khartoum", "Sudan Standard Time"},
    {"Africa/Lagos", "W. Central Africa Standard Time|Abuja"},
    {"Africa/Nairobi", "E. Africa Standard Time"},
    {"Africa/Sao_Tome", "Sao Tome Standard Time"},
    {"Africa/Tripoli", "Libya Standard Time"},
    {"Africa/Windhoek", "Namibia Standard Time"},
    {"America/Adak", "Aleutian Standard Time"},
    {"America/Anchorage", "Alaskan Standard Time"},
    {"America/Araguaina", "Tocantins Standard Time"},
    {"America/Argentina/Buenos_Aires", "Argentina Standard Time"},
    {"America/Asuncion", "Paraguay Standard Time"},
    {"America/Bahia", "Bahia Standard Time"},
    {"America/Bogota", "SA Pacific Standard Time|Medellin"},
    {"America/Cancun", "Eastern Standard Time (Mexico)"},
    {"America/Caracas", "Venezuela Standard Time"},
    {"America/Cayenne", "SA Eastern Standard Time"},
    {"America/Chicago",
     "Central Standard Time|Central Time (US & Canada)|Dallas|Houston|Austin|San "
     "Antonio|Minneapolis|Milwaukee|St. Louis|Kansas City|Nashville|Memphis|New Orleans"},
    {"America/Cuiaba", "Central Brazilian Standard Time"},
    {"America/Denver",
     "Mountain Standard Time|Mountain Time (US & Canada)|Albuquerque|Salt Lake City"},
    {"America/Edmonton", "Calgary"},
    {"America/Grand_Turk", "Turks And Caicos Standard Time"},
    {"America/Guatemala", "Central America Standard Time|Central America"},
    {"America/Guayaquil", "Quito"},
    {"America/Guyana", "Georgetown"},
    {"America/Halifax", "Atlantic Standard Time|Atlantic Time (Canada)"},
    {"America/Havana", "Cuba Standard Time"},
    {"America/Indiana/Indianapolis", "US Eastern Standard Time|Indiana (East)"},
    {"America/Juneau", "Alaska"},
    {"America/La_Paz", "SA Western Standard Time"},
    {"America/Los_Angeles", "Pacific Standard Time|Pacific Time (US & Canada)|San Francisco|San "
                            "Diego|Seattle|Las Vegas|Sacramento|Oakland"},
    {"America/Mazatlan", "Mountain Standard Time (Mexico)"},
    {"America/Mexico_City", "Central Standard Time (Mexico)|Guadalajara"},
    {"America/Miquelon", "Saint Pierre Standard Time"},
    {"America/Montevideo", "Montevideo Standard Time"},
    {"America/New_York",
     "Eastern Standard Time|Eastern Time (US & Canada)|Boston|Washington|Washington "
     "DC|Philadelphia|Miami|Atlanta|Baltimore|Pittsburgh|Cleveland|Cincinnati|Columbus|Charlotte|"
     "Orlando|Tampa|Raleigh"},
    {"America/Nuuk", "Greenland Standard Time|Greenland"},
    {"America/Phoenix", "US Mountain Standard Time|Arizona"},
    {"America/Port-au-Prince", "Haiti Standard Time"},
    {"America/Punta_Arenas", "Magallanes Standard Time"},
    {"America/Puerto_Rico", "San Juan"},
    {"America/Regina", "Canada Central Standard Time|Saskatchewan"},
    {"America/Santiago", "Pacific SA Standard Time"},
    {"America/Sao_Paulo",
     "E. South America Standard Time|Brasilia|Rio de Janeiro|Belo Horizonte|Curitiba|Porto Alegre"},
    {"America/St_Johns", "Newfoundland Standard Time|Newfoundland"},
    {"America/Tijuana", "Pacific Standard Time (Mexico)"},
    {"America/Toronto", "Ottawa|Quebec"},
    {"America/Whitehorse", "Yukon Standard Time"},
    {"Asia/Amman", "Jordan Standard Time"},
    {"Asia/Baghdad", "Arabic Standard Time"},
    {"Asia/Baku", "Azerbaijan Standard Time"},
    {"Asia/Bangkok", "SE Asia Standard Time"},
    {"Asia/Barnaul", "Altai Standard Time"},
    {"Asia/Beirut", "Middle East Standard Time"},
    {"Asia/Bishkek", "Central Asia Standard Time"},
    {"Asia/Chita", "Transbaikal Standard Time"},
    {"Asia/Colombo", "Sri Lanka Standard Time|Sri Jayawardenepura"},
    {"Asia/Damascus", "Syria Standard Time"},
    {"Asia/Dhaka", "Bangladesh Standard Time"},
    {"Asia/Dubai", "Arabian Standard Time|Abu Dhabi"},
    {"Asia/Hebron", "West Bank Standard Time"},
    {"Asia/Ho_Chi_Minh", "Hanoi|Saigon|Ho Chi Minh City"},
    {"Asia/Hovd", "W. Mongolia Standard Time"},
    {"Asia/Irkutsk", "North Asia East Standard Time"},
    {"Asia/Jakarta", "Surabaya|Bandung"},
    {"Asia/Jerusalem", "Israel Standard Time|Haifa"},
    {"Asia/Kabul", "Afghanistan Standard Time"},
    {"Asia/Kamchatka", "Russia Time Zone 11"},
    {"Asia/Karachi", "Pakistan Standard Time|Islamabad|Lahore"},
    {"Asia/Kathmandu", "Nepal Standard Time"},
    {"Asia/Kolkata", "India Standard Time|Chennai|Mumbai|Bombay|New "
                     "Delhi|Delhi|Bangalore|Bengaluru|Pune|Ahmedabad|Madras"},
    {"Asia/Krasnoyarsk", "North Asia Standard Time"},
    {"Asia/Magadan", "Magadan Standard Time"},
    {"Asia/Novosibirsk", "N. Central Asia Standard Time"},
    {"Asia/Omsk", "Omsk Standard Time"},
    {"Asia/Pyongyang", "North Korea Standard Time"},
    {"Asia/Qyzylorda", "Qyzylorda Standard Time"},
    {"Asia/Riyadh", "Arab Standard Time|Jeddah|Mecca"},
    {"Asia/Sakhalin", "Sakhalin Standard Time"},
    {"Asia/Seoul", "Korea Standard Time|Busan|Incheon"},
    {"Asia/Shanghai",
     "China Standard "
     "Time|Beijing|Peking|Chongqing|Guangzhou|Shenzhen|Tianjin|Wuhan|Chengdu|Nanjing|Hangzhou"},
    {"Asia/Singapore", "Singapore Standard Time"},
    {"Asia/Srednekolymsk", "Russia Time Zone 10"},
    {"Asia/Taipei", "Taipei Standard Time"},
    {"Asia/Tashkent", "West Asia Standard Time"},
    {"Asia/Tbilisi", "Georgian Standard Time"},
    {"Asia/Tehran", "Iran Standard Time"},
    {"Asia/Tokyo", "Tokyo Standard Time|Osaka|Sapporo|Yokohama|Kyoto|Nagoya|Fukuoka"},
    {"Asia/Tomsk", "Tomsk Standard Time"},
    {"Asia/Ulaanbaatar", "Ulaanbaatar Standard Time"},
    {"Asia/Vladivostok", "Vladivostok Standard Time"},
    {"Asia/Yakutsk", "Yakutsk Standard Time"},
    {"Asia/Yangon", "Myanmar Standard Time|Rangoon"},
    {"Asia/Yekaterinburg", "Ekaterinburg Standard Time|Ekaterinburg"},
    {"Asia/Yerevan", "Caucasus Standard Time"},
    {"Atlantic/Azores", "Azores Standard Time"},
    {"Atlantic/Cape_Verde", "Cape Verde Standard Time|Cape Verde Is."},
    {"Atlantic/Reykjavik", "Greenwich Standard Time"},
    {"Atlantic/South_Georgia", "Mid-Atlantic"},
    {"Australia/Adelaide", "Cen. Australia Standard Time"},
    {"Australia/Brisbane", "E. Australia Standard Time"},
    {"Australia/Darwin", "AUS Central Standard Time"},
    {"Australia/Eucla", "Aus Central W. Standard Time"},
    {"Australia/Hobart", "Tasmania Standard Time"},
    {"Australia/Lord_Howe", "Lord Howe Standard Time"},
    {"Australia/Perth", "W. Australia Standard Time"},
    {"Australia/Sydney", "AUS Eastern Standard Time|Canberra"},
    {"Europe/Amsterdam", "Rotterdam|The Hague"},
    {"Europe/Astrakhan", "Astrakhan Standard Time"},
    {"Europe/Berlin",
     "W. Europe Standard Time|Munich|Hamburg|Frankfurt|Cologne|Stuttgart|Dusseldorf|Leipzig"},
    {"Europe/Bucharest", "GTB Standard Time"},
    {"Europe/Budapest", "Central Europe Standard Time"},
    {"Europe/Chisinau", "E. Europe Standard Time"},
    {"Europe/Istanbul", "Turkey Standard Time|Ankara"},
    {"Europe/Kaliningrad", "Kaliningrad Standard Time"},
    {"Europe/Kyiv", "FLE Standard Time"},
    {"Europe/London", "GMT Standard Time|Edinburgh|Manchester|Glasgow|Leeds"},
    {"Europe/Madrid", "Barcelona|Seville"},
    {"Europe/Minsk", "Belarus Standard Time"},
    {"Europe/Moscow", "Russian Standard Time|St. Petersburg|Leningrad"},
    {"Europe/Paris", "Romance Standard Time|Lyon|Marseille|Toulouse"},
    {"Europe/Rome", "Milan|Turin|Naples|Florence"},
    {"Europe/Samara", "Russia Time Zone 3"},
    {"Europe/Saratov", "Saratov Standard Time"},
    {"Europe/Stockholm", "Gothenburg"},
    {"Europe/Volgograd", "Volgograd Standard Time"},
    {"Europe/Warsaw", "Central European Standard Time|Krakow|Gdansk"},
    {"Europe/Zurich", "Bern|Geneva|Basel"},
    {"Indian/Mauritius", "Mauritius Standard Time"},
    {"Pacific/Apia", "Samoa Standard Time|Samoa"},
    {"Pacific/Auckland", "New Zealand Standard Time|Wellington"},
    {"Pacific/Bougainville", "Bougainville Standard Time"},
    {"Pacific/Chatham", "Chatham Islands Standard Time|Chatham Is."},
    {"Pacific/Easter", "Easter Island Standard Time"},
    {"Pacific/Fakaofo", "Tokelau Is."},
    {"Pacific/Fiji", "Fiji Standard Time"},
    {"Pacific/Guadalcanal", "Central Pacific Standard Time|Solomon Is."},
    {"Pacific/Honolulu", "Hawaiian Standard Time|Hawaii"},
    {"Pacific/Kiritimati", "Line Islands Standard Time"},
    {"Pacific/Majuro", "Marshall Is."},
    {"Pacific/Marquesas", "Marquesas Standard Time"},
    {"Pacific/Midway", "International Date Line West|Midway Island"},
    {"Pacific/Norfolk", "Norfolk Standard Time"},
    {"Pacific/Noumea", "New Caledonia"},
    {"Pacific/Pago_Pago", "American Samoa"},
    {"Pacific/Port_Moresby", "West Pacific Standard Time"},
    {"Pacific/Tongatapu", "Tonga Standard Time|Nuku'alofa"},
};

/* Normalizes a character for comparing names: case is ignored, and spaces and dashes count as
 * underscores. */
static uint8_t fold_character(uint8_t c)
{
    if (c == ' ' || c == '-')
        return '_';
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c | 0x20) : c;
}

static bool is_same_name(struct slice a, struct slice b)
{
    for (size_t i = 0; i < a.len && i < b.len; i++)
        if (fold_character(a.data[i]) != fold_character(b.data[i]))
            return false;
    return a.len == b.len;
}

static bool list_has_name(const char *names, struct slice name)
{
    while (*names) {
        size_t len = strcspn(names, "|");
        if (is_same_name(slice_of(names, len), name))
            return true;
        names += names[len] == '|' ? len + 1 : len;
    }
    return false;
}

/* Removes the offset from a name such as "(GMT-05:00) Eastern Time (US & Canada)", as selection
 * lists show it. */
static struct slice strip_utc_offset_prefix(struct slice name)
{
    const uint8_t *end = name.len && name.data[0] == '(' ? memchr(name.data, ')', name.len) : NULL;
    size_t skipped = end ? (size_t)(end - name.data) + 1 : 0;
    while (skipped < name.len && name.data[skipped] == ' ')
        skipped++;
    return slice_of(name.data + skipped, name.len - skipped);
}

const char *zone_of_alias(struct slice written)
{
    struct slice name = strip_utc_offset_prefix(written), region = SLICE_EMPTY;
    const uint8_t *slash = name.len ? memchr(name.data, '/', name.len) : NULL;
    if (slash) {
        region = slice_of(name.data, (size_t)(slash - name.data) + 1);
        name = slice_of(slash + 1, name.len - region.len);
    }
    for (size_t i = 0; i < sizeof aliases / sizeof aliases[0]; i++)
        if (list_has_name(aliases[i].names, name) &&
            is_same_name(region, slice_of(aliases[i].zone, region.len)))
            return aliases[i].zone;
    return NULL;
}

const char *zone_of_abbreviation(struct slice written)
{
    for (size_t i = 0; i < sizeof abbreviations / sizeof abbreviations[0]; i++)
        if (list_has_name(abbreviations[i].names, written))
            return abbreviations[i].zone;
    return NULL;
}
